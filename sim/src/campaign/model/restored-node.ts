import type { Clock, QuorateError } from "@quorate/base";
import { assembleNode } from "@quorate/cluster";
import { type Disk, type FormedMember, memoryNetwork } from "@quorate/log";
import type { Composite } from "@quorate/machine";
import type { Report } from "../../world/facts/catalogue.ts";
import type { RunConfig } from "../facts/config.ts";
import { IgnoringObserver } from "../../world/facts/observer.ts";
import { PATIENT } from "../../world/facts/patience.ts";
import { LAST_RELEASE, machinesOfRelease, type MachinesUnderTest } from "./machines-under-test.ts";
import { hostLimitsOf, sessionLimitsOf } from "./node-limits.ts";
import { ObservedReplica } from "../../world/observed-replica.ts";
import { servedOf } from "../../world/node-replicas.ts";

export const RESTORED_CLUSTER = "restored";
/** The only node of a restored cluster. */
export const RESTORED_MEMBER: FormedMember = { node: 1, incarnation: 1 };

/** The parts of the simulated world that a restored node uses. */
interface RestoredNodeWorld {
  readonly config: RunConfig;
  readonly seed: number;
  readonly systemUnderTest: MachinesUnderTest;
  readonly report: Report;
}

/**
 * Starts a node from a restored folder, lets it write, and stops it. The node is a cluster of its own, which no
 * fault hits.
 *
 * @param onOpened - gets the state of each group before the node changes it.
 */
export async function startRestoredNode(
  { config, seed, systemUnderTest, report }: RestoredNodeWorld,
  clock: Clock,
  disk: Disk,
  onOpened: (group: number, composite: Composite) => void,
): Promise<void> {
  const { node: id } = RESTORED_MEMBER;
  const fail = ({ code, message }: QuorateError): void =>
    report("S2", `the node that was restored from a backup fails: ${code}: ${message}`);
  const observer = new OpeningObserver(onOpened);
  const node = assembleNode({
    disk,
    transport: memoryNetwork(() => undefined).transport(id),
    peers: { endpoints: new Map([[id, `ws://node-${id}:7401`]]), status: () => [] },
    clock,
    seed,
    cluster: RESTORED_CLUSTER,
    id,
    pid: 1,
    initialNodes: [id],
    join: false,
    zone: "",
    ...machinesOfRelease(systemUnderTest, config, LAST_RELEASE),
    skippedRequests: [],
    sessionLimits: sessionLimitsOf(config),
    groups: 1,
    upgradesAutomatically: true,
    hostLimits: hostLimitsOf(config, seed, id),
    portLimits: {},
    hooks: {
      beforeOpen: (options) => ({ ...options, observer: new ObservedReplica(id, options.group, observer) }),
      serve: (replica) => servedOf(replica, false),
      onFailed: fail,
      onGroupFailed: fail,
      onError: fail,
      onBug: fail,
    },
  });
  try {
    await node.start();
  } catch (error) {
    return fail(error as QuorateError);
  }
  const quorate = node.connectInProcess();
  await quorate.kv.put("restored", "yes", PATIENT).catch(fail);
  await quorate.close();
  await node.handOver();
  await node.close();
}

class OpeningObserver extends IgnoringObserver {
  readonly #onOpened: (group: number, composite: Composite) => void;

  constructor(onOpened: (group: number, composite: Composite) => void) {
    super();
    this.#onOpened = onOpened;
  }

  override replicaBegan(...[, , , , composite, group]: Parameters<IgnoringObserver["replicaBegan"]>): void {
    this.#onOpened(group, composite);
  }
}
