/** Calls of etcd's API on a simulated node. They reach its face as objects, because HTTP/2 is not simulated. */
import {
  EtcdError,
  type Exchange,
  type MethodName,
  METHODS,
  type Received,
  type RequestName,
  type ResponseName,
  type Sender,
  type Sent,
  Status,
  withDefaults,
} from "@quorate/etcd";
import type { VirtualNode } from "./virtual-node.ts";

const NOBODY: Sender = { token: "", needsLeader: false };

/** If the node dies, the call never ends. */
export class EtcdCall<M extends MethodName> {
  readonly responses: Received<ResponseName<M>>[] = [];
  /** Resolves with null after a success. */
  readonly ended: Promise<EtcdError | null>;
  readonly #method: M;
  readonly #inNode: (run: () => void) => void;
  #exchange: Exchange | null = null;
  readonly #outlet = { hasRoom: true };
  /** The stream is full once it has this many responses. */
  #fullAtCount = Infinity;

  constructor(node: VirtualNode, method: M, sender: Sender = NOBODY) {
    const { process, running } = node;
    const inputs: (() => void)[] = [];
    this.#method = method;
    this.#inNode = (run) => {
      inputs.push(run);
      process?.clock.after(1, () => inputs.shift()!());
    };
    this.ended = new Promise((end) => {
      const face = running?.node.etcd.face ?? null;
      if (face === null) return end(new EtcdError(Status.unavailable, "the node does not serve"));
      const send = (response: object): void => {
        this.responses.push(withDefaults<ResponseName<M>>(METHODS[method][3], response));
        if (this.responses.length >= this.#fullAtCount) this.#outlet.hasRoom = false;
      };
      this.#inNode(() => {
        try {
          this.#exchange = face.begin(method, sender, Object.assign(this.#outlet, { send, end }));
        } catch (error) {
          if (!(error instanceof EtcdError)) throw error;
          end(error);
        }
      });
    });
  }

  send(request: Sent<RequestName<M>>): this {
    this.#inNode(() => this.#exchange?.receive(withDefaults(METHODS[this.#method][2], request)));
    return this;
  }

  /** Lets the client stop reading, or go on until it has `count` further responses. */
  setRoom(hasRoom: boolean, count: number = Infinity): void {
    this.#fullAtCount = this.responses.length + count;
    this.#outlet.hasRoom = hasRoom;
    if (hasRoom) this.#inNode(() => this.#exchange?.drained());
  }

  finish(): this {
    this.#inNode(() => this.#exchange?.finish());
    return this;
  }

  cancel(): void {
    this.#inNode(() => this.#exchange?.cancel());
  }

  /** Resolves with the only response. */
  async result(): Promise<Received<ResponseName<M>>> {
    const error = await this.ended;
    if (error !== null) throw error;
    return this.responses[0]!;
  }
}
