import type { DiskOperation } from "@quorate/log";
import type { InvariantId, Report } from "../../world/facts/catalogue.ts";
import { type GroupObservers, inGroup } from "../../world/simulated-group.ts";
import { FileReader, SegmentReader } from "../../world/state/disk-reader.ts";
import type { ClusterChecker, VirtualCluster } from "../../world/virtual-cluster.ts";
import { Ghost } from "../ghost/ghost.ts";
import { type CheckedMachines, Checks } from "./checks.ts";
import { checkFinalName } from "./final-names.ts";
import { TimelineChecks } from "./timeline-checks.ts";

interface GroupOptions {
  /** By default, only the log and the sessions are checked. */
  readonly machines?: CheckedMachines;
  /** Whether a fault explains a violation of this invariant now. */
  readonly excuses?: (invariant: InvariantId) => boolean;
}

interface CheckedGroup extends Required<GroupObservers> {
  /** The checks of the first timeline. */
  readonly checks: Checks;
}

const NO_MODELS: CheckedMachines = { own: [], keyed: [], positions: null };

/** Gives each group of a cluster a ghost, and checks the invariants of the log. That needs the whole history of the disks. */
export class LogChecker implements ClusterChecker {
  readonly readsFrames = true;
  readonly #cluster: VirtualCluster;
  /** All groups of a node write to the same segments. */
  readonly #segments: SegmentReader;

  constructor(cluster: VirtualCluster) {
    this.#cluster = cluster;
    this.#segments = new SegmentReader(cluster.name);
  }

  observeGroup(id: number, { machines = NO_MODELS, excuses }: GroupOptions = {}): CheckedGroup {
    const cluster = this.#cluster;
    const { name, coverage, timelines, observedRun: run } = cluster;
    const createChecks = (ghost: Ghost): Checks => {
      const where = ghost.timeline === 0 ? "" : `in timeline ${ghost.timeline}, `;
      const report: Report = (invariant, witness) => {
        if (excuses?.(invariant) !== true) cluster.report(invariant, where + witness);
      };
      return new Checks(ghost, machines, inGroup(report, id), coverage);
    };
    const checks = createChecks(new Ghost(run, id, new FileReader(name, run, id, this.#segments)));
    // This one is slower, because it asks for the timeline of each event.
    const { observer } = new TimelineChecks(checks, (node) => timelines.of(node), createChecks);
    return { checks, observers: checks.observers, observersOfTimelines: [observer] };
  }

  diskOperates(node: number, operation: DiskOperation): void {
    checkFinalName(node, operation, this.#cluster.report);
  }
}

/** For `ClusterSetup.createChecker`. */
export function createLogChecker(cluster: VirtualCluster): LogChecker {
  return new LogChecker(cluster);
}
