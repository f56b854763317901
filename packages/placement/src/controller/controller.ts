import type { Clock } from "@quorate/base";
import type { CatalogState } from "@quorate/catalog";
import type { HeldLock, LockClient } from "@quorate/lock";
import type { ReadLevel } from "@quorate/machine";
import { groupsOf } from "../groups.ts";
import { REPAIR_AFTER_MS } from "../limits.ts";
import type { StepStatus, PlacementStatus } from "../messages/status.ts";
import { stepCodec } from "../messages/step.ts";
import { Nodes } from "../nodes.ts";
import { plan } from "../plan.ts";
import { findEmptiedNodes } from "../removal.ts";
import { lacksCopies } from "../targets.ts";
import type { Plan, Step, View } from "../view.ts";
import { NodeRequests } from "./node-requests.ts";
import { PlanPause } from "./plan-pause.ts";
import { type AskNode, type CatalogClient, TOPICS } from "./read-cluster.ts";
import { addHealth } from "./read-health.ts";

/** Only the controller that holds this lock plans and sends steps. */
export const CONTROLLER_LOCK = "quorate/placement";
/** Number of rounds within `repairAfterMs`. With the default of 300 s, a round begins every 5 s. */
const ROUNDS_UNTIL_REPAIR = 60;
const ROUND_MS_MIN = 500;
const ROUND_MS_MAX = 5_000;
/**
 * Pause between rounds while groups that lack voters get them. A round starts only `ARRIVALS_MAX`
 * copies on each node, so at the usual pace, 64 small groups would stay at risk for minutes.
 */
const URGENT_ROUND_MS = 200;
const TIME_LIMIT = { timeoutMs: 5_000 };
const STALE_READ = { ...TIME_LIMIT, level: "stale" } as const;
/**
 * Milliseconds between two steps of the same round. If a node must hand over many groups, their
 * elections then do not delay each other.
 */
const STEP_INTERVAL_MS = 25;
const NO_ANSWER = "the leader of the group has not answered yet";

/** A client of the main group. */
export interface ControllerClient {
  readonly catalog: CatalogClient;
  readonly lock: Pick<LockClient, "describe" | "tryAcquire">;
  /** Ends the session, if there is one, and releases its lock. */
  close(): Promise<void>;
}

/** Options of {@link PlacementController}. */
export interface ControllerOptions {
  /** The node that this controller runs on. */
  readonly node: number;
  readonly clock: Clock;
  /**
   * Returns a new client. Only the controller that holds the lock keeps its client open, because
   * each renewal of a session is a write. So the main group can be idle while there is nothing to
   * control.
   */
  readonly connect: () => ControllerClient;
  /** Whether the disks of the main group are overdrawn. */
  readonly lacksSpace?: () => boolean;
  /** The catalog in this node's replica; null if only a read can tell. It spares an idle node the client. */
  readonly catalog?: () => CatalogState | null;
  readonly ask: AskNode;
  /** Returns the text of an error for the status, and reports the error if it is a bug. */
  readonly explain: (error: unknown) => string;
  /** See `View.repairAfterMs`. */
  readonly repairAfterMs?: number;
}

/** The lock `CONTROLLER_LOCK`, and the client that holds it. */
interface Control {
  readonly client: ControllerClient;
  readonly held: HeldLock;
  readonly requests: NodeRequests;
  readonly pause: PlanPause;
}

interface SentStep {
  readonly step: Step;
  readonly sentMs: number;
  /** See `StepStatus.refusal`. */
  refusal: string;
}

/**
 * Repairs groups that have lost replicas, and spreads replicas and leaders evenly over the nodes.
 * Every node runs a controller, but only the one that holds a lock is active. It works in rounds:
 * it asks all nodes for their reports, calls `plan`, and sends the steps to the leaders of the
 * groups.
 *
 * Two active controllers do no harm, because a group refuses each step that was planned for other
 * members than its present ones. Without any controller, all groups keep working.
 */
export class PlacementController {
  /** The usual pause between two rounds. */
  readonly roundMs: number;
  readonly #options: ControllerOptions;
  #control: Control | null = null;
  #lastPlan: (Omit<Plan, "steps"> & { readonly madeMs: number; readonly steps: readonly SentStep[] }) | null = null;
  /** The last step that was sent to each group. */
  readonly #lastSteps = new Map<number, SentStep>();
  /** Until this time, rounds follow each other after `URGENT_ROUND_MS`. */
  #urgentUntilMs = -Infinity;
  #isClosed = false;

  constructor(options: ControllerOptions) {
    this.#options = options;
    const roundMs = (options.repairAfterMs ?? REPAIR_AFTER_MS) / ROUNDS_UNTIL_REPAIR;
    this.roundMs = Math.min(ROUND_MS_MAX, Math.max(ROUND_MS_MIN, roundMs));
  }

  /** Runs one round, and returns the pause before the next one, in milliseconds. */
  async round(): Promise<number> {
    try {
      if (this.#control?.held.signal.aborted === true) await this.#endControl();
      this.#control ??= await this.#acquireControl();
      if (this.#control !== null) await this.#runRound(this.#control);
    } finally {
      if (this.#isClosed) await this.#endControl();
    }
    return this.#options.clock.nowMs() < this.#urgentUntilMs ? URGENT_ROUND_MS : this.roundMs;
  }

  /**
   * Releases the lock, so that another node can take over, and sends no further step. If the main
   * group does not answer, this takes as long as closing a client. Never rejects.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#endControl();
  }

  /**
   * Returns the status of the controller on this node.
   *
   * @param group - the group whose last step to return (`PlacementStatus.lastStep`); 0 for none.
   */
  status(group: number): Omit<PlacementStatus, "problem"> {
    const nowMs = this.#options.clock.nowMs();
    const toStatus = ({ step, sentMs, refusal }: SentStep): StepStatus => ({
      group: step.group,
      why: step.why,
      ageMs: Math.round(nowMs - sentMs),
      refusal,
    });
    const lastStep = this.#lastSteps.get(group);
    return {
      node: this.#options.node,
      token: this.#control === null || this.#control.held.signal.aborted ? 0 : this.#control.held.token,
      planAgeMs: this.#lastPlan === null ? null : Math.round(nowMs - this.#lastPlan.madeMs),
      steps: this.#lastPlan?.steps.map(toStatus) ?? [],
      notes: this.#lastPlan?.notes ?? [],
      lastStep: lastStep === undefined ? null : toStatus(lastStep),
    };
  }

  /**
   * Acquires the lock if it is free, and if there are groups to place. Otherwise returns null.
   *
   * The first reads may be stale: this node answers them itself. So they do not wake the main
   * group.
   */
  async #acquireControl(): Promise<Control | null> {
    // Overdrawn disks refuse the lock, but each attempt's session would use up the space that the log keeps for deletes.
    if (this.#options.lacksSpace?.() === true) return null;
    const catalog = this.#options.catalog?.() ?? null;
    if (catalog !== null && !needsControl(catalog)) return null;
    const client = this.#options.connect();
    let held: HeldLock | null = null;
    try {
      const isFree = async (level: ReadLevel): Promise<boolean> => {
        const { occupantCount } = await client.lock.describe(CONTROLLER_LOCK, { ...TIME_LIMIT, level });
        return occupantCount === 0;
      };
      const isNeeded = (await isFree("stale")) && needsControl(await client.catalog.read(null, STALE_READ));
      const value = new TextEncoder().encode(`node ${this.#options.node}`);
      if (isNeeded && (await isFree("linearizable")))
        // The lock needs no delay, because two active controllers do no harm.
        held = await client.lock.tryAcquire(CONTROLLER_LOCK, { ...TIME_LIMIT, value, delayMs: 0 });
      if (held === null) return null;
      const { node, ask, clock } = this.#options;
      return { client, held, requests: new NodeRequests(node, ask, clock), pause: new PlanPause() };
    } finally {
      if (held === null) await client.close();
    }
  }

  async #runRound({ client: { catalog: catalogClient }, requests, pause }: Control): Promise<void> {
    const { clock, repairAfterMs } = this.#options;
    if (await pause.lasts(clock.nowMs(), () => catalogClient.read("without-groups", STALE_READ))) return;
    const catalog = await catalogClient.read(null, TIME_LIMIT);
    const view = await requests.readView(catalog, repairAfterMs);
    const { steps: plannedSteps, notes } = await planWithHealth(view, requests.ask);
    const nowMs = clock.nowMs();
    const steps = plannedSteps.map((step): SentStep => ({ step, sentMs: nowMs, refusal: NO_ANSWER }));
    pause.afterPlan(nowMs, catalog, view, steps.length > 0);
    this.#lastPlan = { madeMs: nowMs, steps, notes };
    for (const sent of steps) this.#lastSteps.set(sent.step.group, sent);
    await Promise.all(steps.map((sent, index) => this.#sendAfter(index * STEP_INTERVAL_MS, sent, requests)));
    const begun = new Set(steps.filter(({ refusal }) => refusal === "").map(({ step }) => step.group));
    const changesStandby = ({ step, refusal }: SentStep): boolean =>
      refusal === "" && step.kind === "change" && step.target.standby !== undefined;
    if (steps.some(changesStandby)) this.#urgentUntilMs = clock.nowMs() + this.roundMs;
    const nodes = new Nodes(view);
    if (begun.size > 0 && groupsOf(view).some((group) => begun.has(group.group) && lacksCopies(nodes, group)))
      this.#urgentUntilMs = clock.nowMs() + this.roundMs;
    // The catalog lists only the keyed groups, so add the main group.
    for (const { node, incarnation, life } of findEmptiedNodes(view, catalog.groups.length + 1)) {
      const command = { kind: "change-state", node, incarnation, life, state: "removed" } as const;
      await catalogClient.call(command, TIME_LIMIT);
    }
  }

  async #sendAfter(delayMs: number, sent: SentStep, { ask }: NodeRequests): Promise<void> {
    if (delayMs > 0) await new Promise<void>((resolve) => this.#options.clock.after(delayMs, resolve));
    if (this.#isClosed) return;
    try {
      await ask(sent.step.leader, TOPICS.step, stepCodec.encode(sent.step));
      sent.refusal = "";
    } catch (error) {
      sent.refusal = this.#options.explain(error);
    }
  }

  async #endControl(): Promise<void> {
    const control = this.#control;
    this.#control = null;
    // This also releases the lock. A separate request would delay the end of a node that has lost
    // its quorum.
    await control?.client.close();
  }
}

/** Bad health only rules steps out, so the nodes are not asked for it while nothing would move. */
async function planWithHealth(view: View, ask: AskNode): Promise<Plan> {
  const draft = plan(view);
  if (draft.steps.length === 0) return draft;
  const judged = await addHealth(view, ask);
  return judged.nodes.some(({ health }) => health?.avoidsLeading || health?.isDiskStalled) ? plan(judged) : draft;
}

/** Returns whether replicas or leaders may have to move in this cluster. */
function needsControl({ groups, nodes, sites }: CatalogState): boolean {
  if (groups.length > 0 || sites !== undefined) return true;
  return nodes.some(({ state, site }) => state === "drained" || state === "leaving" || site !== undefined);
}
