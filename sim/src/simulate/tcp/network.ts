/**
 * TCP between the processes and clients of one run. It knows nothing of Node: `platform/sockets/` puts it under `node:net`.
 *
 * Read `endpoint.ts` for what a process sees, and `connection.ts` for what the network does.
 */
import type { ClientMachine } from "../../world/virtual-world.ts";
import type { TcpAddress, TcpStack } from "../platform/tcp-stack.ts";
import type { CreateDecoder } from "../story/statements/decoder.ts";
import type { Session } from "../story/statements/session.ts";
import { Sessions } from "../story/statements/sessions.ts";
import { addressAt, hostNameOf, isLoopback, isWildcard, keyOf, LOOPBACK } from "./addresses.ts";
import { TcpConnection } from "./connection.ts";
import { type OwnSteps, SocketOwner, type Surroundings } from "./socket-owner.ts";
import { Station } from "./station.ts";

export class TcpNetwork {
  readonly #findHosts: () => Surroundings;
  readonly #hostNames: readonly string[];
  readonly #stations = new Map<string, Station>();
  /** By host name, and by IP address. */
  readonly #directory = new Map<string, Station>();
  #connections = 0;

  constructor(processNames: readonly string[], findHosts: () => Surroundings) {
    this.#findHosts = findHosts;
    this.#hostNames = processNames.map(hostNameOf);
    for (const name of processNames) this.#addStation(name);
  }

  /** Lets the connections to a process speak a database's protocol. Returns the function that finds the session of a client. */
  addDatabase(name: string, createDecoder: CreateDecoder): (client: TcpAddress) => Session {
    const sessions = new Sessions(createDecoder);
    this.#stations.get(name)!.database = sessions;
    return (client) => sessions.byAddress.get(keyOf(client))!;
  }

  /** Gives a new life its sockets. */
  attach(name: string, machine: ClientMachine, steps: OwnSteps): TcpStack {
    const hosts = this.#findHosts();
    const station = this.#stations.get(name) ?? this.#addStation(name);
    const owner = new SocketOwner(hosts, name, machine, steps);
    station.boot(machine);
    hosts.links.unpowered.delete(name);
    return {
      hostNames: this.#hostNames,
      ownPorts: station.ownPorts,
      resolve: (host) => this.#resolve(host),
      isLoopback,
      listen: (at, accept) => station.listen(owner, at, accept),
      after: (ms, run) => machine.process.clock.after(ms, run),
      connect: ({ address, port }, localPort) => {
        const server = isLoopback(address) ? station : this.#directory.get(address)!;
        const remote = { address: isWildcard(address) ? LOOPBACK : address, port };
        const local = {
          address: server === station ? remote.address : station.address,
          port: localPort || station.takePort(),
        };
        return new TcpConnection(hosts, ++this.#connections, station, server, port).open(owner, local, remote);
      },
    };
  }

  #resolve(given: string): string | undefined {
    const host = given.replace(/^::ffff:/u, "");
    if (host.toLowerCase() === "localhost") return LOOPBACK;
    if (isLoopback(host)) return host;
    return (this.#stations.get(host) ?? this.#directory.get(host.toLowerCase()))?.address;
  }

  #addStation(name: string): Station {
    const station = new Station(name, addressAt(this.#stations.size));
    const hostName = hostNameOf(name);
    this.#stations.set(name, station);
    this.#directory.set(station.address, station);
    this.#directory.getOrInsert(hostName, station);
    return station;
  }
}
