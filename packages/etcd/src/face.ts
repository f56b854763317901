import { QuorateError } from "@quorate/base";
import type { Outlet, Sender } from "./call.ts";
import { etcdError } from "./errors.ts";
import { Exchange } from "./exchange.ts";
import { Intake } from "./intake.ts";
import { type Handler, HANDLERS, isPublic, type MethodName } from "./methods.ts";
import { ALL_KEYS, type KeyRights, NO_KEYS } from "./rights.ts";
import { type FaceNode, Store } from "./store.ts";

/** etcd's API on one node, without a transport. */
export class EtcdFace {
  /** The number of calls so far. */
  readonly calls: Map<MethodName, number> = new Map();
  /** Reads have their own, so that those which need no leader do not wait for writes that do. */
  readonly intakes: { readonly reads: Intake; readonly writes: Intake };
  readonly #store: Store;
  readonly #lasting = new Set<Exchange>();
  #isClosed = false;

  constructor(node: FaceNode) {
    this.#store = new Store(node);
    this.intakes = { reads: new Intake(node.clock), writes: new Intake(node.clock) };
  }

  /** @throws EtcdError if the sender is not admitted, or the node stops. */
  begin(method: MethodName, sender: Sender, outlet: Outlet): Exchange {
    if (this.#isClosed) throw etcdError("server stopped");
    const rights = isPublic(method) ? NO_KEYS : admit(sender);
    this.calls.set(method, (this.calls.get(method) ?? 0) + 1);
    const handler = HANDLERS[method] as Handler<"Empty", "Empty">;
    return new Exchange(this.#store, handler, sender, rights, outlet, this.#lasting, this.#intakeOf(method));
  }

  /** The other methods keep things alive, are an operator's, or wait for as long as a lock is held. */
  #intakeOf(method: MethodName): Intake | null {
    if (method === "Range") return this.intakes.reads;
    return method === "Put" || method === "Txn" || method === "DeleteRange" ? this.intakes.writes : null;
  }

  /** Must be called a few times each second. Ends the streams that have lost their token or their leader. */
  async checkStreams(): Promise<void> {
    await this.#store.probe();
    for (const exchange of this.#lasting) exchange.check();
  }

  /** Must be called as often, but apart: its commands wait for seconds if the leader goes. */
  async keepUp(): Promise<void> {
    if (!this.#store.isConfirmed)
      throw new QuorateError("NO_LEADER", "etcd's API waits for a leader", { outcome: "not-applied" });
    await this.#store.open();
    await this.#store.resumeLeases();
  }

  /** Ends all streams, so that their clients go to another node. Other calls still get their answers. */
  close(): void {
    this.#isClosed = true;
    for (const exchange of this.#lasting) exchange.end(etcdError("server stopped"));
  }
}

function admit(sender: Sender): KeyRights {
  const rights = sender.admit === undefined ? ALL_KEYS : sender.admit(sender.token);
  if (rights === null) throw etcdError(sender.token === "" ? "user name is empty" : "invalid auth token");
  return rights;
}
