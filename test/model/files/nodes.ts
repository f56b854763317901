/** The nodes of a run: their limits, their public methods, and the faults that have hit them. */
import { type Code, QuorateError } from "@quorate/base";
import type { Done, Host, MemoryDisk, Replica } from "@quorate/log";
import { hostLimitsOf, withLowLimits } from "../../../sim/src/world/node-options.ts";
import type { VirtualNode } from "../../cluster/virtual-cluster.ts";
import { readMembers } from "../../declared-members.ts";
import type { Run } from "../harness/run.ts";
import { WatchedDisk } from "./watched-disk.ts";

export const GROUPS = [1, 2, 3];

/** Some dozen writes cause checkpoints, fill segments, and leave a follower behind. A program may lower these. */
export const LIMITS = {
  segmentBytes: 48 << 10,
  unitBytesMax: 40 << 10,
  commandBytesMax: 28 << 10,
  batchBytesMax: 4 << 10,
  batchCommandsMax: 32,
  checkpointEntries: 16,
  checkpointRetryMs: 200,
  heldEntriesMax: 8,
  heldForMs: 300,
  chunkBytes: 512,
  retryMs: 100,
  giveUpMs: 500,
};

/** The public methods that read or remove no file, or that nodes and clients call for the model. */
const OTHER_METHODS = {
  Host: ["open", "close", "supersede", "leaders", "queuedBytes", "relay"],
  Replica: ["submit", "read", "watch", "activate", "fallBack", "followLeader", "stepDown", "transferTo"],
};
const MEMBERS = {
  Host: readMembers("log/src/host/host-interface.ts", "Host"),
  Replica: readMembers("log/src/replica/replica.ts", "Replica"),
};

export type FaultKind = "cut" | "full" | "unreadable" | "rot" | "failed sync" | "removed" | "shortage" | "memory";

/** The errors that a fault explains. Any other fails the run. */
const CAUSES: Partial<Record<Code, FaultKind[]>> = {
  DISK_FULL: ["full"],
  // The node may be alone, or another one away.
  MEMORY_FULL: ["memory"],
  LOG_CORRUPT: ["unreadable", "rot"],
  // An old snapshot with an unreadable block may become the reserve, and fail the next write.
  LOG_FAILED: ["failed sync", "rot"],
  OVERLOADED: ["shortage"],
};
/** A node may take this long to notice that a fault has ended. */
const AFTERMATH_MS = 3_000;

export class Nodes {
  readonly all: readonly VirtualNode[];
  /** Those of the running processes. */
  readonly disks = new Map<VirtualNode, WatchedDisk>();
  /** The memory that each node has for rows. */
  readonly budgets = new Map<VirtualNode, number>();
  /** The node whose memory is full. */
  withoutMemory: VirtualNode | undefined;
  readonly #run: Run;
  readonly #faults: { kind: FaultKind; node: VirtualNode; endMs: number }[] = [];

  /** Gives the nodes the limits and the disks of this model, so they must not have started. */
  constructor(run: Run) {
    this.#run = run;
    this.all = run.cluster.nodes;
    const { lowLimits } = run.world;
    for (const node of this.all) {
      this.budgets.set(node, lowLimits["rows.dataBytesMax"] ?? Infinity);
      node.configure((process) => {
        const { limits, engineLimits } = withLowLimits(lowLimits)(process);
        this.disks.set(node, this.#watchDisk(node));
        const hostLimits = hostLimitsOf({ ...LIMITS, ...limits }, undefined, engineLimits);
        return {
          disk: this.disks.get(node)!,
          hostLimits: {
            ...hostLimits,
            dataBytesMax: () => this.budgets.get(node)!,
            isMemoryFull: () => this.withoutMemory === node,
          },
        };
      });
    }
  }

  #watchDisk(node: VirtualNode): WatchedDisk {
    const fail = (what: string) => this.#run.spawn(Promise.reject(new Error(`node ${node.id} ${what}`)));
    return new WatchedDisk(node.disk.memory, {
      // The retry of a failed read may come when nobody needs the block any more.
      missed: (path) =>
        this.wasHit(["unreadable", "rot", "shortage"], 0, node) || fail(`has removed ${path} before it was read`),
      usedClosed: (path) => fail(`uses ${path} after closing it`),
    });
  }

  at(index: number): VirtualNode {
    return this.all[index % this.all.length]!;
  }

  host(node: VirtualNode): Host | undefined {
    return node.running?.hasStarted ? this.#cover("Host", node.assembled.host!) : undefined;
  }

  replica(node: VirtualNode, group: number): Replica | undefined {
    const replica = node.replica(group);
    return replica && this.#cover("Replica", replica);
  }

  #cover<T>(type: keyof typeof OTHER_METHODS, object: T): T {
    const names = MEMBERS[type].filter(({ isMethod }) => isMethod).map(({ name }) => name);
    const methods = Object.fromEntries(names.map((name) => [name, (...parameters) => object[name](...parameters)]));
    return this.#run.cover(type, methods, OTHER_METHODS[type]) as T;
  }

  /** Notes a fault, which lasts until the returned function is called. */
  noteFault(kind: FaultKind, node: VirtualNode): () => void {
    const fault = { kind, node, endMs: Infinity };
    this.#faults.push(fault);
    return () => (fault.endMs = this.#run.world.nowMs);
  }

  /** Whether such a fault has been active since `sinceMs`, on `node` or on any. */
  wasHit(kinds: readonly FaultKind[], sinceMs: number, node?: VirtualNode): boolean {
    return this.#faults.some(
      (each) => kinds.includes(each.kind) && each.endMs > sinceMs && each.node === (node ?? each.node),
    );
  }

  explains({ code }: QuorateError, sinceMs: number, node?: VirtualNode): boolean {
    return this.wasHit(CAUSES[code] ?? [], sinceMs - AFTERMATH_MS, node);
  }

  /** Repeats a call for as long as faults explain its refusals, and if a long outage has ended its session. */
  async despiteFaults<T>(call: (mayBeApplied: boolean) => Promise<T>): Promise<T> {
    const { world } = this.#run;
    let mayBeApplied = false;
    for (const endMs = world.nowMs + 30_000; ; await world.sleep(100)) {
      const beganMs = world.nowMs;
      try {
        return await call(mayBeApplied);
      } catch (error) {
        const isExplained = error.code === "SESSION_ENDED" || this.explains(error, beganMs);
        if (!isExplained || world.nowMs > endMs) throw error;
        mayBeApplied ||= error.outcome !== "not-applied";
      }
    }
  }

  /** Returns the disk as it would be if the process were killed now. */
  copyDisk(node: VirtualNode): MemoryDisk {
    const disk = node.disk.memory.copy((run) => this.#run.world.time.after(0, run));
    disk.kill();
    return disk;
  }
}

/** Calls a method within the process of a node. Fails with `CLOSED` if the process ends first. */
export function ask<T>(process: NonNullable<VirtualNode["process"]>, call: (done: Done<T>) => void): Promise<T> {
  return new Promise((resolve, reject) => {
    const ended = () => reject(new QuorateError("CLOSED", "the process has ended", { outcome: "unknown" }));
    const forget = process.whenEnded(ended);
    const done: Done<T> = (error, value) => {
      forget();
      if (error === null) resolve(value);
      else reject(error);
    };
    process.enter(() => call(done), ended);
  });
}
