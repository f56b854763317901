/** Decides whether a superseded node may set its data aside (standby rule 66). */
import type { QuorateError } from "@quorate/base";
import type { Disk, Done } from "../disk/disk.ts";
import type { MeteredDisk } from "../disk/metered-disk.ts";
import { cannotRejoin, invitedToRejoin } from "../errors.ts";
import type { Announcement, TimelineName } from "../transport/transport.ts";
import { clusterIdOf, type Identity, writeIdentityInOrder } from "./identity.ts";
import { ASIDE_FOLDER, listAsideCopies, probeRenames } from "./set-aside.ts";
import { FIRST_TIMELINE, isSameTimeline } from "./timeline.ts";

/** Exists while the node may have writes that the standby lacks, although the arbiter says otherwise. */
export const FORCED_FILE = "forced";
const COPIES_MAX = 3;

interface InvitationContext {
  readonly disk: Disk;
  readonly meter: MeteredDisk;
  readonly identity: Identity;
  isEnded(): boolean;
  /** Stops the host. That is also needed after an invitation, because the peers know its old incarnation. */
  end(error: QuorateError): void;
}

/** All that a host does with a superseded folder: it listens until a node of a newer timeline invites or refuses it. */
export class InvitationWait {
  readonly #context: InvitationContext;
  #hasAnswer = false;

  constructor(context: InvitationContext) {
    this.#context = context;
  }

  get identity(): Identity {
    return this.#context.identity;
  }

  hear({ clusterId, timeline, invitation }: Announcement): void {
    const { node, timeline: own = FIRST_TIMELINE } = this.identity;
    if (this.#hasAnswer || timeline === undefined || invitation === undefined) return;
    const isPeerBehind = isSameTimeline(timeline, own) || (own.isOpen && timeline.number < own.number);
    if (isPeerBehind || clusterId !== clusterIdOf(this.identity)) return;
    this.#hasAnswer = true;
    if (!invitation.kept.some((kept) => isSameTimeline(kept, own)))
      this.#refuse(`timeline ${timeline.number} is not known to have all writes of its timeline ${own.number}`);
    else if (!invitation.nodes.includes(node))
      this.#refuse("it was removed or replaced, or its site is no longer the standby");
    else this.#accept(timeline);
  }

  #accept(rejoins: TimelineName): void {
    const { disk, identity, isEnded, end } = this.#context;
    this.#findObstacle((error, obstacle) => {
      if (isEnded()) return;
      if (error !== null || obstacle !== "") return this.#refuse(error?.message ?? obstacle);
      writeIdentityInOrder(disk, { ...identity, rejoins }, (writeError) => {
        if (writeError === null) end(invitedToRejoin(identity.node, rejoins.number));
        else this.#refuse(writeError.message);
      });
    });
  }

  #findObstacle(done: Done<string>): void {
    const { disk, meter } = this.#context;
    disk.list("", (listError, names) => {
      if (listError !== null) return done(listError, "");
      if (names.includes(FORCED_FILE))
        return done(null, "after site fall-back --force, it may have writes that the other site lacks");
      listAsideCopies(disk, (error, { length }) => {
        if (error !== null) return done(error, "");
        if (length >= COPIES_MAX)
          return done(
            null,
            `its folder ${ASIDE_FOLDER} has ${length} older copies. Move them away, and start it again`,
          );
        meter.measureCapacity(({ bytesMin }) => {
          const shortage = explainShortage(meter.bytes, bytesMin - meter.bytes);
          if (shortage === "") probeRenames(disk, (probeError) => done(probeError, ""));
          else done(null, shortage);
        });
      });
    });
  }

  #refuse(why: string): void {
    this.#context.end(cannotRejoin(this.identity.node, why));
  }
}

function explainShortage(usedBytes: number, freeBytes: number): string {
  if (freeBytes >= usedBytes) return "";
  const missingMiB = Math.ceil((usedBytes - freeBytes) / 2 ** 20);
  return `its disk has no space for a second copy of its data. Free ${missingMiB} MiB, and start it again`;
}
