/**
 * An address that hands each new connection to one of several nodes, as a TCP load balancer does.
 *
 * It learns of a failure only from its health checks. Until then, a vanished machine gets its share of the connections,
 * and they hang. It never closes a connection. Bytes take the link between the client and the chosen node, so the faults
 * of that link apply.
 */
import type { Replica } from "@quorate/log";
import { keyedBits, Purpose } from "./facts/keyed-random.ts";
import type { SimulatedNetwork } from "./network.ts";
import type { Process } from "./process.ts";
import type { End } from "./traffic.ts";
import type { VirtualTime } from "./virtual-time.ts";

/** A node is out after this many failed checks in a row, and back after so many good ones. These are HAProxy's defaults. */
const CHECKS_TO_LEAVE = 3;
const CHECKS_TO_RETURN = 2;

export interface BalancerOptions {
  /** The default is `"round-robin"`. */
  readonly policy?: "round-robin" | "random";
  /** The time between two health checks of a node. The default is 2 s. */
  readonly checkMs?: number;
}

/** A machine behind a balancer. */
export interface Backend extends End {
  readonly endpoint: string;
  readonly process: Process | null;
  replica(): Replica | undefined;
}

/** The parts of the simulated world that a balancer uses. */
interface BalancerWorld {
  readonly seed: number;
  readonly time: VirtualTime;
  readonly network: SimulatedNetwork;
}

interface Health {
  readonly node: Backend;
  isInUse: boolean;
  /** How many checks in a row have contradicted `isInUse`. */
  contradictions: number;
}

export class Balancer implements End {
  /** The health checks come from here. */
  readonly address: number;
  readonly endpoint: string;
  readonly #world: BalancerWorld;
  readonly #options: Required<BalancerOptions>;
  readonly #healths: readonly Health[];
  /** The number of connections so far, by the address of the client. */
  readonly #dialCounts = new Map<number, number>();
  #turn = 0;

  constructor(world: BalancerWorld, address: number, nodes: readonly Backend[], options: BalancerOptions) {
    const { policy = "round-robin", checkMs = 2_000 } = options;
    this.address = address;
    this.endpoint = `ws://balancer-${address}:7401`;
    this.#world = world;
    this.#options = { policy, checkMs };
    this.#healths = nodes.map((node) => ({ node, isInUse: true, contradictions: 0 }));
    this.#check();
  }

  /** Returns the node for a new connection; undefined if all are out. */
  choose({ address }: End): Backend | undefined {
    const nodes = this.#healths.filter(({ isInUse }) => isInUse).map(({ node }) => node);
    if (nodes.length === 0) return undefined;
    if (this.#options.policy === "round-robin") return nodes[this.#turn++ % nodes.length];
    const count = (this.#dialCounts.get(address) ?? 0) + 1;
    this.#dialCounts.set(address, count);
    return nodes[keyedBits(this.#world.seed, Purpose.balancer, this.address, address, count) % nodes.length];
  }

  #check(): void {
    for (const health of this.#healths) {
      health.contradictions = this.#isReady(health.node) === health.isInUse ? 0 : health.contradictions + 1;
      if (health.contradictions < (health.isInUse ? CHECKS_TO_LEAVE : CHECKS_TO_RETURN)) continue;
      health.isInUse = !health.isInUse;
      health.contradictions = 0;
    }
    this.#world.time.after(this.#options.checkMs, () => this.#check());
  }

  /** Stands for `/readyz`: the node answers, and knows a leader of the main group. */
  #isReady(node: Backend): boolean {
    const { network } = this.#world;
    if (network.isCut(this.address, node.address) || network.isCut(node.address, this.address)) return false;
    return node.process?.isRunning === true && (node.replica()?.state().leader ?? 0) !== 0;
  }
}
