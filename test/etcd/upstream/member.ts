import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { createNode, type NodeOptions, type EmbeddedNode } from "quorate";

/** Without a quorum, a start does not end. etcd's tests start the members one after the other. */
const START_MS = 500;

/** A node behind a proxy that can drop, hold or swallow the connections of its clients. */
export class Member {
  readonly address: string;
  node: EmbeddedNode | null = null;
  readonly #options: NodeOptions;
  readonly #ports: { readonly inner: number; readonly outer: number };
  readonly #clients = new Set<Socket>();
  readonly #proxy = createServer({ noDelay: true }, (client) => void this.#pass(client));
  #starting: Promise<EmbeddedNode> | null = null;
  #held = Promise.resolve();
  #release = (): void => undefined;
  #isSilent = false;

  constructor(options: NodeOptions, ports: { readonly inner: number; readonly outer: number }) {
    // Given a URL, the client 3.4 sends an invalid `:authority` in some calls.
    this.address = `127.0.0.1:${ports.outer}`;
    this.#options = { ...options, etcd: `127.0.0.1:${ports.inner}`, etcdUrl: `http://${this.address}` };
    this.#ports = ports;
  }

  async start(): Promise<void> {
    this.#starting = createNode(this.#options).then((node) => (this.node = node));
    await Promise.race([this.#starting, delay(START_MS)]);
    await once(this.#proxy.listen(this.#ports.outer, "127.0.0.1"), "listening");
  }

  async untilReady(): Promise<void> {
    await this.#starting;
  }

  async stop(): Promise<void> {
    const starting = this.#starting;
    if (starting === null) return;
    this.#starting = null;
    this.#proxy.close();
    this.dropClients();
    const node = await starting;
    this.node = null;
    await node.close();
  }

  cutOff = (): void => this.node!.cutOff(true);
  reconnect = (): void => this.node!.cutOff(false);
  dropClients = (): void => this.#clients.forEach((client) => client.destroy());
  holdClients = (): void => void (this.#held = new Promise((resolve) => (this.#release = resolve)));
  releaseClients = (): void => this.#release();
  silence = (): void => void (this.#isSilent = true);

  endSilence(): void {
    this.#isSilent = false;
    this.dropClients();
  }

  async #pass(client: Socket): Promise<void> {
    this.#clients.add(client);
    client.on("error", () => client.destroy()).on("close", () => this.#clients.delete(client));
    await this.#held;
    if (client.destroyed) return;
    const node = connect({ host: "127.0.0.1", port: this.#ports.inner, noDelay: true }).on("error", () =>
      client.destroy(),
    );
    this.#forward(client, node);
    this.#forward(node, client);
  }

  /** etcd's own proxy passes the first chunk after the silence has begun, and a test relies on that. */
  #forward(from: Socket, to: Socket): void {
    let wasSilent = this.#isSilent;
    from.on("close", () => to.destroy());
    from.on("data", (chunk) => {
      if (!wasSilent) to.write(chunk);
      wasSilent = this.#isSilent;
    });
  }
}
