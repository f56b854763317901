/** The machine of a process or a client, as the network sees it. It outlasts the lives that run on it. */
import type { ClientMachine } from "../../world/virtual-world.ts";
import type { TcpAddress, TcpSocket, TcpStack } from "../platform/tcp-stack.ts";
import type { Sessions } from "../story/statements/sessions.ts";
import { covers, isLoopback } from "./addresses.ts";
import type { SocketOwner } from "./socket-owner.ts";

/** As on Linux. */
const EPHEMERAL_PORTS = { first: 32_768, count: 28_232 };

export interface Listener {
  readonly local: TcpAddress;
  readonly owner: SocketOwner;
  readonly accept: (socket: TcpSocket) => void;
}

export class Station {
  readonly name: string;
  readonly address: string;
  readonly ownPorts: Set<number> = new Set();
  readonly listeners: Set<Listener> = new Set();
  /** Those of its first and its latest life; null before it starts. */
  machines: { readonly first: ClientMachine; readonly latest: ClientMachine } | null = null;
  /** Set if it is a database. */
  database: Sessions | null = null;
  #portsTaken = 0;

  constructor(name: string, address: string) {
    this.name = name;
    this.address = address;
  }

  boot(machine: ClientMachine): void {
    this.machines = { first: this.machines?.first ?? machine, latest: machine };
    machine.process.whenEnded(() => this.listeners.clear());
  }

  takePort(): number {
    const port = EPHEMERAL_PORTS.first + (this.#portsTaken++ % EPHEMERAL_PORTS.count);
    return this.listenersAt(port).length === 0 ? port : this.takePort();
  }

  showListeners(): string {
    const show = ({ address, port }: TcpAddress): string =>
      `${address.includes(":") ? `[${address}]` : address}:${port}`;
    return Array.from(this.listeners, ({ local }) => show(local)).join(" and ");
  }

  listenersAt(port: number): Listener[] {
    return [...this.listeners].filter(({ local }) => local.port === port);
  }

  listen(
    owner: SocketOwner,
    { address, port }: TcpAddress,
    accept: Listener["accept"],
  ): ReturnType<TcpStack["listen"]> {
    if (address !== this.address && !isLoopback(address)) return "EADDRNOTAVAIL";
    if (this.listenersAt(port).some(({ local }) => covers(local.address, address) || covers(address, local.address)))
      return "EADDRINUSE";
    const listener = { local: { address, port: port || this.takePort() }, owner, accept };
    this.ownPorts.add(listener.local.port);
    if (owner.process.isAlive) this.listeners.add(listener);
    return { local: listener.local, close: () => void this.listeners.delete(listener) };
  }
}
