import type { QuorateError } from "@quorate/base";
import { adviseJoin, notFormed, oldCopy, superseded, wiped } from "../errors.ts";
import type { FormedMember, Forming } from "../transport/transport.ts";
import type { Identity } from "./identity.ts";

/** The options that decide how a node forms its cluster. */
export interface FormingConfig {
  /** The ids of the nodes that form the cluster. */
  readonly initialNodes: readonly number[];
  /** Whether a node with an empty folder joins an existing cluster instead of forming one. */
  readonly join: boolean;
}

/**
 * What the node must do next: write `nextIdentity` to disk, or stop with `error`. If both are null,
 * the node waits for more messages.
 */
export interface FormingStep {
  readonly nextIdentity: Identity | null;
  readonly error: QuorateError | null;
}

const NO_CHANGE: FormingStep = { nextIdentity: null, error: null };

function areSameMembers(left: readonly FormedMember[], right: readonly FormedMember[]): boolean {
  return (
    left.length === right.length &&
    left.every(
      (member, index) => member.node === right[index]!.node && member.incarnation === right[index]!.incarnation,
    )
  );
}

/**
 * Forms a cluster: the initial nodes agree, once, on its first members. Each member is a node with
 * an incarnation, the number that identifies its data folder. This class has no clock, disk or
 * socket.
 *
 * The protocol is a unanimous commit:
 *
 * 1. A node with a new folder sends the state `new` and its incarnation.
 * 2. When a node has heard from every initial node, it stores the list of members durably. Its
 *    state is then `agreed`, and it never agrees to another list.
 * 3. When a node has heard that all members agreed to exactly this list, its state is `formed`.
 *    Only then does it vote.
 *
 * So the nodes never form two clusters, even if the folder of a node is wiped meanwhile. That node
 * gets a new incarnation. If the others have agreed to a list with its old incarnation, they never
 * agree to a list with the new one.
 *
 * Without step 2, two clusters could be formed. Example: node 1 hears from all nodes and forms the
 * cluster. Then the folder of node 2 is wiped, and node 2 sends a new incarnation. Node 3 does not
 * know yet that the cluster was formed, and forms another one with the new incarnation.
 *
 * Messages may be lost, repeated or delayed. Each message states only what is durable on its
 * sender's disk, so it is still true after the sender has crashed.
 */
export class FormingState {
  readonly #config: FormingConfig;
  readonly #lastMessages = new Map<number, Forming>();
  #identity: Identity;

  constructor(identity: Identity, config: FormingConfig) {
    this.#identity = identity;
    this.#config = config;
  }

  get identity(): Identity {
    return this.#identity;
  }

  /** Whether the node belongs to a cluster, and may open groups. */
  get isSettled(): boolean {
    return this.#identity.state === "formed" || this.#identity.state === "joined";
  }

  /** The message to send. It states only what is durable on this node's disk. */
  createMessage(): Forming {
    const { cluster, state, incarnation, members } = this.#identity;
    const announced = state === "new" || state === "agreed" ? state : "formed";
    return { kind: "forming", cluster, state: announced, incarnation, members };
  }

  /** Stores the last message of a peer. The caller must have dropped messages of other clusters. */
  receive(from: number, message: Forming): void {
    if (from !== this.#identity.node) this.#lastMessages.set(from, message);
  }

  /**
   * Sets the identity of this node to `identity`, which an earlier {@link step} returned as
   * `nextIdentity`. The caller must have written it to disk.
   */
  adopt(identity: Identity): void {
    this.#identity = identity;
  }

  /**
   * The nodes that this node has not heard from yet, or that have not agreed to the same initial
   * members yet.
   */
  findMissingNodes(): readonly number[] {
    if (this.isSettled) return [];
    return this.#otherNodes().filter((node) => {
      const message = this.#lastMessages.get(node);
      return message === undefined || (this.#identity.state === "agreed" && !this.#hasAgreed(node, message));
    });
  }

  step(): FormingStep {
    switch (this.#identity.state) {
      case "formed":
      case "joined":
        return NO_CHANGE;
      case "agreed":
        return this.#stepWhileAgreed();
      case "old-copy":
        return {
          nextIdentity: null,
          error: oldCopy(this.#identity.node, "its file `identity` says so since a peer told it"),
        };
      case "superseded":
        return { nextIdentity: null, error: superseded(this.#identity.node, 0, 0) };
      case "new": {
        const { rejoins, ...identity } = this.#identity;
        if (rejoins !== undefined) return { nextIdentity: { ...identity, state: "joined" }, error: null };
        return this.#config.join ? this.#stepWhileJoining() : this.#stepWhileNew();
      }
    }
  }

  #otherNodes(): readonly number[] {
    const { state, node, members } = this.#identity;
    const nodes = state === "agreed" ? members.map((member) => member.node) : this.#config.initialNodes;
    return nodes.filter((other) => other !== node);
  }

  #findFormedPeer(): Forming | null {
    for (const message of this.#lastMessages.values()) if (message.state === "formed") return message;
    return null;
  }

  #stepWhileNew(): FormingStep {
    const { cluster, node, incarnation } = this.#identity;
    const formedPeer = this.#findFormedPeer();
    if (formedPeer !== null) return { nextIdentity: null, error: this.#alreadyFormedError(formedPeer) };
    if (!this.#config.initialNodes.includes(node)) {
      return {
        nextIdentity: null,
        error: notFormed(node, `it is none of the initial nodes, and was not told to join; ${adviseJoin("add", node)}`),
      };
    }
    const members: FormedMember[] = [{ node, incarnation }];
    for (const other of this.#otherNodes()) {
      const message = this.#lastMessages.get(other);
      if (message === undefined) return NO_CHANGE;
      members.push({ node: other, incarnation: message.incarnation });
    }
    members.sort((left, right) => left.node - right.node);
    return { nextIdentity: { cluster, node, incarnation, state: "agreed", members }, error: null };
  }

  /**
   * Returns the error for a node that has not agreed to the members with which the cluster was
   * formed. Either the cluster was formed without this node, or its folder is empty or an old copy.
   */
  #alreadyFormedError(formed: Forming): QuorateError {
    const { node, incarnation } = this.#identity;
    const ownMember = formed.members.find((member) => member.node === node);
    if (ownMember === undefined) {
      return notFormed(node, `the cluster was formed without it; ${adviseJoin("add", node)}`);
    }
    return ownMember.incarnation === incarnation
      ? wiped(node, "the cluster was formed with this folder, which does not know of it: it is an old copy")
      : wiped(
          node,
          `the cluster was formed with incarnation ${ownMember.incarnation} of its disk, and this one is empty`,
        );
  }

  #stepWhileAgreed(): FormingStep {
    const { cluster, node, incarnation, members } = this.#identity;
    const formedPeer = this.#findFormedPeer();
    if (formedPeer !== null && !areSameMembers(formedPeer.members, members))
      return { nextIdentity: null, error: this.#alreadyFormedError(formedPeer) };
    const haveAllAgreed =
      formedPeer !== null ||
      this.#otherNodes().every((other) => {
        const message = this.#lastMessages.get(other);
        return message !== undefined && this.#hasAgreed(other, message);
      });
    return haveAllAgreed
      ? { nextIdentity: { cluster, node, incarnation, state: "formed", members }, error: null }
      : NO_CHANGE;
  }

  #hasAgreed(node: number, heard: Forming): boolean {
    const { members } = this.#identity;
    const member = members.find((each) => each.node === node);
    return heard.state !== "new" && heard.incarnation === member?.incarnation && areSameMembers(heard.members, members);
  }

  #stepWhileJoining(): FormingStep {
    const formedPeer = this.#findFormedPeer();
    if (formedPeer === null) return NO_CHANGE;
    const { cluster, node, incarnation } = this.#identity;
    return { nextIdentity: { cluster, node, incarnation, state: "joined", members: formedPeer.members }, error: null };
  }
}
