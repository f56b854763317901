/**
 * Makes the keyed groups follow when a program removes a member of the main group. The program stops the node as soon
 * as it is no longer a member, so the leader of the main group takes these steps:
 *
 * 1. It waits until each keyed group has a majority without the node. The placement controller brings that about,
 *    unless no other node can take the vote. This leader then lets the group shrink.
 * 2. It marks the node as drained in the catalog.
 * 3. It removes the node from the main group. The controller then replaces its replicas at once (`markDeparted`).
 *
 * Invariants:
 * - Without `force`, stopping all removed nodes costs no keyed group its majority.
 * - Changes run one at a time, and step 3 fails if the members differ from those that step 1 has seen.
 * - A new leader forgets a removal that waits, like any unfinished change.
 */
import { errorWithReason, hasCode, nameNodes, QuorateError } from "@quorate/base";
import { type CatalogNode, catalogMachine, type CatalogState, isSameDisk } from "@quorate/catalog";
import type { MemberChange, StatusFields } from "@quorate/client";
import type { Done } from "@quorate/log";
import type { PeerStatus } from "@quorate/net";
import { nameGroups, planDeparture, readFindingsFor, readView, stepCodec, TOPICS } from "@quorate/placement";
import { changeMembers, findRemovalRefusal } from "./member-change.ts";
import { type Duty, IDLE } from "./runtime/duty.ts";
import type { NodeContext, NodePart } from "./runtime/node-context.ts";

const DUTY = "removal of members";
const RETRY_MS = 500;
const TIME_LIMIT = { timeoutMs: 5_000 };

interface MembersContext extends NodeContext {
  readonly peers: () => readonly PeerStatus[];
  readonly hasKeyedGroups: () => boolean;
}

export class NodeMembers implements NodePart {
  readonly #context: MembersContext;
  readonly #duty: Duty;
  /** The removals that wait, by node, with the reason. */
  readonly #waiting = new Map<number, string>();
  #lastTurn: Promise<unknown> = Promise.resolve();

  constructor(context: MembersContext) {
    this.#context = context;
    this.#duty = context.duty(DUTY, { round: () => this.#inTurn(() => this.#retry()), wakeMs: RETRY_MS });
  }

  /** Calls `done` when the change has begun, or with the reason why it cannot begin. */
  change(change: MemberChange, done: Done): void {
    if (change.action === "transfer" || !this.#leads || !this.#context.hasKeyedGroups())
      return this.changeMainGroup(change, done);
    this.#inTurn(() => (change.action === "add" ? this.#add(change) : this.#beginRemoval(change))).then(
      () => done(null, undefined),
      (error: unknown) => done(this.#context.bugs.triage(DUTY, error), undefined),
    );
  }

  /** Leaves the keyed groups as they are. */
  changeMainGroup(change: MemberChange, done: Done): void {
    const { node, mainReplica, peers } = this.#context;
    changeMembers(node, mainReplica(), peers(), change, done);
  }

  status(): StatusFields {
    return this.#waiting.size === 0 ? {} : { removalProblem: this.#duty.problem || [...this.#waiting.values()][0]! };
  }

  get #leads(): boolean {
    return this.#context.mainReplica()?.state().role === "leader";
  }

  /** A node that returns must get replicas again. */
  async #add(change: MemberChange): Promise<void> {
    const { node } = change;
    const returns = this.#waiting.delete(node) || (!this.#isMember(node) && this.#isConnected(node));
    const catalog = returns ? await this.#readCatalog() : undefined;
    // A removed disk never registers again, and without its site, it would keep a vote outside the primary.
    if (catalog?.standby !== undefined && this.#runsOnRemovedDisk(catalog, node)) {
      const message = `the disk of node ${node} was removed. Stop the node, move its data folder aside, and start it with --join`;
      throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
    }
    const entry = catalog === undefined ? undefined : findEntry(catalog, node);
    if (entry?.state === "drained") await this.#changeState(entry, "up");
    await this.#changeMainGroup(change);
  }

  async #beginRemoval(change: MemberChange): Promise<void> {
    const isRepeated = this.#waiting.has(change.node);
    if (await this.#tryRemoval(change)) return;
    this.#duty.start();
    // As with any change in progress, the error is about this request. The first one goes on.
    if (isRepeated) throw new QuorateError("NO_REPLICA", this.#waiting.get(change.node)!, { outcome: "not-applied" });
  }

  async #retry(): Promise<number> {
    for (const node of this.#waiting.keys()) {
      if (this.#leads && this.#isMember(node)) await this.#tryRemoval({ action: "remove", node, force: false });
      else this.#waiting.delete(node);
    }
    return this.#waiting.size === 0 ? IDLE : RETRY_MS;
  }

  /** Returns false if the removal must wait. */
  async #tryRemoval(change: MemberChange): Promise<boolean> {
    const { node: self, mainReplica, peers } = this.#context;
    const membership = mainReplica()?.state().membership;
    const refusal = membership === undefined ? null : findRemovalRefusal(self, membership.members, peers(), change);
    if (refusal !== null) throw refusal;
    const catalog = await this.#readCatalog();
    const obstacle = change.force ? null : await this.#prepareGroups(catalog, change.node);
    if (obstacle !== null) {
      this.#waiting.set(change.node, `the removal of node ${change.node} has begun, and waits ${obstacle}`);
      return false;
    }
    const entry = findEntry(catalog, change.node);
    if (entry?.state === "up") await this.#changeState(entry, "drained");
    try {
      if (mainReplica()?.state().membership.slot !== membership?.slot)
        throw errorWithReason("leader-busy", "a membership change is already in progress");
      await this.#changeMainGroup(change);
    } catch (error) {
      if (entry?.state === "up") await this.#changeState(entry, "up");
      throw error;
    }
    this.#waiting.delete(change.node);
    return true;
  }

  /** Step 1. Returns what the removal waits for; null if the node may stop. */
  async #prepareGroups(catalog: CatalogState, node: number): Promise<string | null> {
    const { ask } = this.#context;
    const view = await readView(catalog, ask);
    if (view.nodes.every((each) => each.node !== node || each.report === null)) {
      const isRegistered = findEntry(catalog, node) !== undefined;
      // The groups already do without a node that is down.
      return isRegistered && this.#isConnected(node) ? "until that node reports its groups" : null;
    }
    const findings = await readFindingsFor(view, catalog, ask);
    const { groups, silent, hindrances, toDrain, steps } = planDeparture(view, catalog.groups, node, findings);
    if (groups.length === 0) return null;
    if (silent.length > 0) {
      const message =
        `${nameGroups(groups)} would have no majority without node ${node}, because there is no answer now from ` +
        `${nameNodes(silent)}. Remove, replace or restart what does not answer first`;
      throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
    }
    for (const entry of toDrain) await this.#changeState(entry, "drained");
    const refusals = await Promise.all(
      steps.map((step) =>
        ask(step.leader, TOPICS.step, stepCodec.encode(step)).then(
          () => [],
          (error: unknown) => [`. Group ${step.group}: ${this.#context.bugs.triage(DUTY, error).message}`],
        ),
      ),
    );
    const [refusal = ""] = refusals.flat();
    const because = hindrances.length === 0 ? "" : `, because ${hindrances.join(", and ")}`;
    return `for other replicas. ${nameGroups(groups)} would have no majority without it${because}${refusal}. To see more: quorate placement status`;
  }

  #readCatalog(): Promise<CatalogState> {
    return this.#context.client.use((quorate) => quorate.machine(catalogMachine).read(null, TIME_LIMIT));
  }

  async #changeState({ node, incarnation, life }: CatalogNode, state: "up" | "drained"): Promise<void> {
    const command = { kind: "change-state", node, incarnation, life, state } as const;
    try {
      const result = await this.#context.client.use((quorate) =>
        quorate.machine(catalogMachine).call(command, TIME_LIMIT),
      );
      if (result.kind === "node" && result.state === null)
        throw new QuorateError("NO_REPLICA", `node ${node} has just restarted. Try again`, { outcome: "not-applied" });
    } catch (error) {
      // Replacing members is a way out of full disks. Step 1 of the next removal drains this node, if it must.
      if (!hasCode(error, "DISK_FULL")) throw error;
    }
  }

  #changeMainGroup(change: MemberChange): Promise<void> {
    return new Promise((resolve, reject) =>
      this.changeMainGroup(change, (error) => (error === null ? resolve() : reject(error))),
    );
  }

  #isMember(node: number): boolean {
    const { voters = [], nonVoters = [] } = this.#context.mainReplica()?.state().membership.members ?? {};
    return [...voters, ...nonVoters].some((member) => member.node === node);
  }

  #runsOnRemovedDisk({ nodes }: CatalogState, node: number): boolean {
    const peer = this.#context.peers().find((each) => each.node === node);
    return peer !== undefined && nodes.some((entry) => entry.state === "removed" && isSameDisk(entry, peer));
  }

  #isConnected(node: number): boolean {
    const { node: self, peers } = this.#context;
    return node === self || peers().some((peer) => peer.node === node && peer.state === "open");
  }

  #inTurn<T>(run: () => Promise<T>): Promise<T> {
    const turn = this.#lastTurn.then(run);
    // The caller gets the error.
    this.#lastTurn = turn.catch(() => undefined);
    return turn;
  }
}

function findEntry({ nodes }: CatalogState, node: number): CatalogNode | undefined {
  return nodes.find((entry) => entry.node === node && entry.state !== "removed");
}
