import assert from "node:assert/strict";
import type { QuorateError } from "@quorate/base";
import {
  createHost,
  type Host,
  type HostOptions,
  initialMembers,
  LOG_LIMITS,
  type MemoryDisk,
  type PeerMessage,
  type Replica,
  type ReplicaObserver,
  type ReplicaOptions,
  SNAPSHOT_DEFAULTS,
  type Transport,
  WAL_DEFAULTS,
} from "@quorate/log";
import { compose, SESSION_MACHINE, sessionCommands } from "@quorate/machine";
import { ENGINE_DEFAULTS, type Sender } from "@quorate/paxos";
import { words } from "../memory-cluster.ts";
import { Turns } from "../turns.ts";
import { diskOf, senderOf } from "./fakes.ts";

/** Returns the options of node 1, which forms a cluster by itself. They lack disk, clock and transport. */
export function optionsOf(own: Partial<HostOptions> = {}): HostOptions {
  return {
    cluster: "test",
    id: 1,
    initialNodes: [1],
    join: false,
    seed: 1,
    limits: { ...LOG_LIMITS, batchBytesMax: 1_024, commandBytesMax: 1_024, batchCommandsMax: 2 },
    walLimits: { ...WAL_DEFAULTS, segmentBytes: 64 * 1024, unitBytesMax: 16 * 1024 },
    snapshotLimits: { ...SNAPSHOT_DEFAULTS, chunkBytes: 4_096 },
    protocol: ENGINE_DEFAULTS,
    ...own,
  } as HostOptions;
}

/** Returns an observer that calls `output` with each output of the engine, and ignores all else. */
export const observerOf = (output: ReplicaObserver["output"]): ReplicaObserver =>
  new Proxy({} as ReplicaObserver, { get: (_, name) => (name === "output" ? output : () => undefined) });

/** One real host on a disk in memory. The test plays its peers, and steps its event loop. */
export class LoneHost {
  readonly clock: Turns;
  readonly disk: MemoryDisk;
  readonly host: Host;
  /** The errors with which the node has stopped. */
  readonly failures: QuorateError[] = [];
  /** All messages and announcements that were passed to the transport. */
  readonly sent: {
    readonly group: number;
    readonly sender: Sender;
    readonly to: readonly number[];
    readonly message: PeerMessage;
  }[] = [];
  isConnected = false;
  receive: (from: Sender, group: number, message: PeerMessage) => void = () => undefined;
  refuse: (node: number) => void = () => undefined;

  constructor(own: Partial<HostOptions> = {}, clock = new Turns(), disk = diskOf(clock)) {
    this.clock = clock;
    this.disk = disk;
    const transport: Transport = {
      announce: (sender, message) => this.sent.push({ group: 0, sender, to: [], message }),
      send: (group, sender, to, message) => this.sent.push({ group, sender, to, message }),
      endTurn: () => undefined,
      queuedBytes: () => 0,
      open: (receive, refuse) => Object.assign(this, { receive, refuse, isConnected: true }),
      close: () => (this.isConnected = false),
    };
    this.host = createHost(
      optionsOf({ clock, disk, transport, onFailed: (error) => this.failures.push(error), ...own }),
    );
  }

  /** Opens a group. The array gets the outcome, at once if it needs no time and no peer. */
  tryOpen(group: number, own: Partial<ReplicaOptions> = {}): (Replica | QuorateError)[] {
    const outcomes: (Replica | QuorateError)[] = [];
    const options = { group, machine: compose([words]), members: initialMembers([]), ...own };
    this.host.open(options, (error, replica) => outcomes.push(error ?? replica));
    this.clock.run();
    return outcomes;
  }

  /** Opens a group, or throws the reason why it is refused. */
  open(group: number, own: Partial<ReplicaOptions> = {}): Replica {
    const [outcome = new Error(`group ${group} is still being opened`)] = this.tryOpen(group, own);
    if (outcome instanceof Error) throw outcome;
    return outcome;
  }

  hear(from: Sender, group: number, message: PeerMessage): void {
    this.receive(from, group, message);
    this.clock.run();
  }

  /** Returns the messages of one kind that were sent, and forgets all. */
  take<Kind extends PeerMessage["kind"]>(kind: Kind): Extract<PeerMessage, { kind: Kind }>[] {
    return this.sent.splice(0).flatMap(({ message }) => (message.kind === kind ? [message as never] : []));
  }

  /** Has a command chosen, and makes the replica take a checkpoint. Returns the slot that it covers. */
  checkpoint(replica: Replica): number {
    const request = { session: 0, number: 1 + replica.state().appliedTo };
    this.clock.finish((done) =>
      replica.submit(request, 0, SESSION_MACHINE, sessionCommands.encodeOpen({ ttlMs: 60_000 }), done),
    );
    const { appliedTo: slot } = replica.state();
    this.hear(senderOf(9), replica.group, { kind: "snapshot-wanted", slot, position: 0 });
    assert.equal(replica.status().checkpointTo, slot);
    return slot;
  }

  close(): void {
    this.clock.finish((done) => this.host.close(done));
  }

  /** Closes this host, and starts the next process on its disk. `meanwhile` may change the disk. */
  restart(meanwhile: (disk: MemoryDisk) => void = () => undefined, own: Partial<HostOptions> = {}): LoneHost {
    this.close();
    meanwhile(this.disk);
    return new LoneHost({ seed: this.host.status().life, ...own }, this.clock, this.disk);
  }

  get failureCodes(): string[] {
    return this.failures.map(({ code }) => code);
  }
}
