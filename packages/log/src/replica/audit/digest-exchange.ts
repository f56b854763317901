import type { Applier } from "../apply/applier.ts";
import type { EngineView } from "../engine/engine-view.ts";
import type { ReplicaContext } from "../context/replica-context.ts";

/**
 * Exchanges checksums of the results (digests) with the other members, to detect replicas whose
 * states differ.
 */
export class DigestExchange {
  readonly #context: ReplicaContext;
  readonly #view: EngineView;
  readonly #applier: Applier;
  #sentMs = 0;
  #sentSlot = 0;

  constructor(context: ReplicaContext, view: EngineView, applier: Applier) {
    this.#context = context;
    this.#view = view;
    this.#applier = applier;
  }

  /** Sends the digest of the present state to all other members, at most once per `digestMs`. */
  send(nowMs: number): void {
    const { appliedTo, composite, digest } = this.#applier;
    const { limits, sender, send } = this.#context;
    if (appliedTo === this.#sentSlot || nowMs - this.#sentMs < limits.digestMs) return;
    this.#sentMs = nowMs;
    this.#sentSlot = appliedTo;
    const peers = this.#view.otherMembers;
    if (peers.length === 0) return;
    const { revision } = composite;
    send(sender(), peers, { kind: "digest", slot: appliedTo, digest, revision });
  }

  /** When the next digest is due; Infinity if the others have the digest of the present state. */
  get dueMs(): number {
    return this.#applier.appliedTo === this.#sentSlot ? Infinity : this.#sentMs + this.#context.limits.digestMs;
  }

  /** Sends the digest again, because a peer may have missed that it differs. */
  repeat(): void {
    this.#sentSlot = 0;
  }
}
