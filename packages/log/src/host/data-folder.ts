import type { QuorateError } from "@quorate/base";
import { slotsAheadMax } from "@quorate/paxos";
import type { Disk, Done } from "../disk/disk.ts";
import { runInOrder } from "../disk/in-turn.ts";
import type { MeteredDisk } from "../disk/metered-disk.ts";
import { wiped } from "../errors.ts";
import { AppliedFile } from "../replica/context/applied-file.ts";
import { readRulings, RulingFile } from "../replica/context/ruling-file.ts";
import { openSnapshots, type Snapshots } from "../store/snapshots.ts";
import { parseSegmentName, WAL_FOLDER } from "../wal/format.ts";
import type { WalFault } from "../wal/recovered.ts";
import { type OpenedWal, openWal, type WalOptions } from "../wal/wal.ts";
import { MAIN_GROUP } from "../main-group.ts";
import type { HostOptions } from "./host-options.ts";
import { type Identity, readIdentity, writeIdentity } from "./identity.ts";
import { random48Bits } from "./keyed-random.ts";
import { readRoster, Roster, type StoredRoster } from "./roster.ts";
import { setAside } from "./set-aside.ts";

/** The contents of an open data folder. */
export interface OpenedFolder {
  readonly identity: Identity;
  readonly snapshots: Snapshots;
  readonly log: OpenedWal;
  readonly roster: Roster;
  readonly rulings: RulingFile;
  readonly applied: AppliedFile | undefined;
  /**
   * The number of the last write unit that recovery found in the log. A write unit is the data that
   * a node writes and syncs together.
   */
  readonly unitAtStart: number;
  /** The free space of the disk, plus the files of the log, the snapshots and the reserves. Infinity if it is unknown. */
  readonly capacityBytes: number;
}

/**
 * The data folder of a node. `open` claims the folder, so that no other process can use it. Then it
 * reads the identity, the snapshots and the log, in this order. It also measures the disk, so that a
 * full node refuses new data from its first moment on.
 *
 * If `close` is called while `open` runs, it waits until the current step of `open` has ended. So
 * the folder is never released while this process still writes to it.
 */
export class DataFolder {
  readonly #options: HostOptions;
  readonly #meter: MeteredDisk;
  readonly #onFailed: (error: QuorateError) => void;
  readonly #scheduleWrite: WalOptions["scheduleWrite"];
  readonly #applied: AppliedFile | undefined;
  #release: () => void = () => undefined;
  #identityFaults: readonly WalFault[] = [];
  #snapshots: Snapshots | null = null;
  #log: OpenedWal | null = null;
  #roster: Roster | null = null;
  #rulings: RulingFile | null = null;
  #isOpening = false;
  /** Whether another process took over the folder. */
  #isClaimLost = false;
  /** The callback of a `close` that waits for the current step of `open`. */
  #onClosed: Done | null = null;

  /**
   * @param onFailed - called if the open log fails permanently, or if another process took over the
   * folder.
   * @param scheduleWrite - see `GroupCommitOptions`.
   */
  constructor(
    options: HostOptions,
    meter: MeteredDisk,
    onFailed: (error: QuorateError) => void,
    scheduleWrite?: WalOptions["scheduleWrite"],
  ) {
    this.#scheduleWrite = scheduleWrite;
    this.#options = options;
    this.#meter = meter;
    this.#onFailed = onFailed;
    const { disk, clock, nodeJs, onReplayUnchecked: warn = (): void => undefined } = options;
    this.#applied = nodeJs === undefined ? undefined : new AppliedFile({ disk, clock, nodeJs, warn });
  }

  /** The log; `null` until it is open. */
  get log(): OpenedWal | null {
    return this.#log;
  }

  /** Parts of the identity, the snapshots and the log that were unreadable at the start. */
  get faults(): readonly WalFault[] {
    const parts = [this.#log, this.#roster, this.#snapshots];
    return [...this.#identityFaults, ...parts.flatMap((part) => part?.faults ?? [])];
  }

  /** Opens the folder. `done` is not called if the folder is closed meanwhile. */
  open(done: Done<OpenedFolder>): void {
    this.#isOpening = true;
    const onOpened: Done<OpenedFolder> = (error, folder) => {
      this.#isOpening = false;
      done(error, folder);
    };
    const onClaimLost = (error: QuorateError): void => {
      this.#isClaimLost = true;
      this.#applied?.close();
      this.#onFailed(error);
    };
    this.#options.disk.claim((error, release) => {
      if (error === null) this.#release = release;
      this.#continueOpening(error, onOpened, () => this.#readIdentity(onOpened));
    }, onClaimLost);
  }

  /** Closes the log and releases the folder. */
  close(done: Done): void {
    if (this.#isOpening) {
      this.#onClosed = done;
      return;
    }
    const onLogClosed = (error: QuorateError | null): void => {
      this.release();
      done(error, undefined);
    };
    const closeLog = (): void => (this.#log === null ? onLogClosed(null) : this.#log.wal.close(onLogClosed));
    const closeRoster = (): void => (this.#roster === null ? closeLog() : this.#roster.close(closeLog));
    const closeRulings = (): void => (this.#rulings === null ? closeRoster() : this.#rulings.close(closeRoster));
    if (this.#applied === undefined) closeRulings();
    else this.#applied.flush(closeRulings);
  }

  /**
   * Like `close`, for a host that has failed. Its log may still work, and be creating a segment. That must end before the
   * folder is released, because a program may start the next node there at once.
   */
  closeAfterFailure(done: Done): void {
    const onLogClosed = (error: QuorateError | null): void => {
      this.release();
      done(error, undefined);
    };
    const log = this.#log;
    if (log === null || this.#isClaimLost) return onLogClosed(null);
    const closeLog = (): void => log.wal.close(onLogClosed);
    if (this.#roster === null) closeLog();
    else this.#roster.close(closeLog);
  }

  /** Releases the folder without closing the log. For a log that has failed or was never opened. */
  release(): void {
    this.#roster?.close(() => undefined);
    this.#rulings?.close(() => undefined);
    this.#applied?.close();
    this.#release();
    this.#release = () => undefined;
  }

  #readIdentity(onOpened: Done<OpenedFolder>): void {
    const { disk, cluster, id, seed } = this.#options;
    readIdentity(disk, cluster, id, (error, { identity, faults }) => {
      this.#continueOpening(error, onOpened, () => {
        this.#identityFaults = faults;
        const incarnation = random48Bits(seed, "incarnation");
        if (identity?.state === "superseded" && identity.rejoins !== undefined) {
          return setAside(disk, identity, incarnation, (moveError, renewed) => {
            this.#continueOpening(moveError, onOpened, () => this.#openSnapshots(renewed, onOpened));
          });
        }
        if (identity !== null) return this.#openSnapshots(identity, onOpened);
        const fresh: Identity = { cluster, node: id, incarnation, state: "new", members: [] };
        writeIdentity(disk, fresh, (writeError) => {
          this.#continueOpening(writeError, onOpened, () => this.#openSnapshots(fresh, onOpened));
        });
      });
    });
  }

  /** Opens the snapshots before the log, since recovery must know which slots they cover. */
  #openSnapshots(identity: Identity, onOpened: Done<OpenedFolder>): void {
    const { disk, cluster, snapshotLimits, clock } = this.#options;
    const logBytes = (): number => this.#log?.wal.bytesWritten ?? 0;
    openSnapshots({ disk, cluster, limits: snapshotLimits, logBytes, clock }, (error, snapshots) => {
      this.#continueOpening(error, onOpened, () => {
        this.#snapshots = snapshots;
        checkCompleteness(disk, identity, snapshots, (missing) => {
          this.#continueOpening(missing, onOpened, () => this.#readRoster(identity, snapshots, onOpened));
        });
      });
    });
  }

  #readRoster(identity: Identity, snapshots: Snapshots, onOpened: Done<OpenedFolder>): void {
    readRoster(this.#options.disk, identity.incarnation, (error, roster) => {
      this.#continueOpening(error, onOpened, () => this.#openLog(identity, snapshots, roster, onOpened));
    });
  }

  #openLog(identity: Identity, snapshots: Snapshots, roster: StoredRoster, onOpened: Done<OpenedFolder>): void {
    const { disk, clock, cluster, walLimits, protocol } = this.#options;
    const options = {
      disk,
      clock,
      cluster,
      limits: walLimits,
      openSlots: slotsAheadMax(protocol.limits),
      coveredTo: (group: number): number => snapshots.latest(group)?.slot ?? 0,
      roster: roster.groups,
      mayRetry: (): boolean => this.#onClosed === null && !this.#isClaimLost,
      onFailed: this.#onFailed,
      scheduleWrite: this.#scheduleWrite,
      isRationed: true,
    };
    openWal(options, (error, log) => {
      if (error === null) this.#log = log;
      this.#continueOpening(error, onOpened, () => {
        deleteLeftSnapshots(snapshots, log, (deleteError) => {
          this.#continueOpening(deleteError, onOpened, () =>
            this.#openRulings({ identity, snapshots, log }, roster, onOpened),
          );
        });
      });
    });
  }

  #openRulings(
    folder: Pick<OpenedFolder, "identity" | "snapshots" | "log">,
    storedRoster: StoredRoster,
    onOpened: Done<OpenedFolder>,
  ): void {
    const { disk, clock } = this.#options;
    readRulings(disk, (error, stored) => {
      this.#continueOpening(error, onOpened, () => {
        const rulings = (this.#rulings = new RulingFile(disk, clock, stored));
        const applied = this.#applied;
        const finish = (capacityBytes: number): void => {
          // Last, because a full disk delays the earlier steps, and must not delay the roster.
          const options = { disk, clock, incarnation: folder.identity.incarnation, onFailed: this.#onFailed };
          const roster = (this.#roster = new Roster(options, folder.log, storedRoster));
          onOpened(null, { ...folder, roster, rulings, applied, unitAtStart: folder.log.wal.unit, capacityBytes });
        };
        const measure = (): void =>
          this.#meter.measureCapacity(({ bytesMin }) => this.#continueOpening(null, onOpened, () => finish(bytesMin)));
        if (applied === undefined) measure();
        else applied.load(() => this.#continueOpening(null, onOpened, measure));
      });
    });
  }

  /**
   * Continues after a step of `open`: closes the folder if that was requested meanwhile, reports
   * the step's error, or runs the next step.
   */
  #continueOpening(error: QuorateError | null, onOpened: Done<OpenedFolder>, next: () => void): void {
    if (this.#onClosed !== null) {
      this.#isOpening = false;
      this.close(this.#onClosed);
    } else if (error !== null) onOpened(error, undefined as never);
    else next();
  }
}

/**
 * Refuses a folder whose node belongs to a cluster, but which has neither a log nor a snapshot of
 * the main group. Otherwise, the node would start with an empty state, and vote again in slots in
 * which it has voted.
 *
 * A crash cannot leave such a folder: a node creates its log before it agrees to any members, and a
 * restored folder gets its snapshots before its identity. So only a part of the folder was copied.
 *
 * Errors: `WIPED`; `LOG_FAILED` if the disk fails.
 */
function checkCompleteness(disk: Disk, { node, state }: Identity, snapshots: Snapshots, done: Done): void {
  if (state === "new" || snapshots.latest(MAIN_GROUP) !== null) return done(null, undefined);
  disk.list(WAL_FOLDER, (error, names) => {
    const hasLog = error === null && names.some((name) => parseSegmentName(name) > 0);
    if (error !== null || hasLog) return done(error, undefined);
    const why =
      `its data folder has neither a log nor a readable snapshot of group ${MAIN_GROUP}, although the node belongs ` +
      `to a cluster. Probably, the folder was copied without its subfolders`;
    done(wiped(node, why), undefined);
  });
}

/**
 * Deletes the snapshots of replicas that have left their groups, because an earlier process ended
 * before it could do that. A newer snapshot stays: the replica fetched it to start again.
 */
function deleteLeftSnapshots(snapshots: Snapshots, { groups }: OpenedWal, done: Done): void {
  const isOutdated = (group: number): boolean => {
    const recovered = groups.get(group);
    return recovered?.hasLeft === true && (snapshots.latest(group)?.slot ?? 0) <= recovered.durable.base;
  };
  runInOrder([...snapshots.groups].filter(isOutdated), (group, next) => snapshots.remove(group, next), done);
}
