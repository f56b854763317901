import { argument, LEASED_RUNS, LeasedRuns, QuorateError, type RequestId } from "@quorate/base";
import {
  type CallOptions,
  LINEAGE,
  type ReadOptions,
  type Reply,
  type SessionLease,
  type Settled,
} from "@quorate/machine";
import { CLIENT_ARGUMENTS, CREATE_CLIENT_ARGUMENTS } from "./arguments.ts";
import type { MemberChange } from "./connections/dial.ts";
import { ClientCore } from "./client-core.ts";
import type { ClientHost, ClientOptions } from "./client-options.ts";
import type { Client } from "./client-interface.ts";
import { EndpointRequests, type SnapshotPart, type SnapshotPlace } from "./groups/endpoint-requests.ts";
import { closedError } from "./groups/group-client.ts";
import { GroupClients } from "./groups/group-clients.ts";
import type { EndpointStatus } from "./connections/link.ts";
import type { ReplicaReport } from "./connections/replica-report.ts";

/**
 * Creates a client. It connects when it is first used. Throws `BAD_OPTION` if `endpoints` is empty.
 */
export function createClient(options: ClientOptions): Client {
  argument.checkArguments("createClient", CREATE_CLIENT_ARGUMENTS, arguments);
  return createHostedClient(options, {});
}

export function createHostedClient(options: ClientOptions, host: ClientHost): Client {
  if (options.endpoints.length === 0) {
    throw new QuorateError("BAD_OPTION", "A client needs one endpoint at least, for example ws://127.0.0.1:7001.", {
      outcome: "not-applied",
    });
  }
  const runs = new LeasedRuns();
  const client = new EndpointClient(options, host, runs);
  const checked = argument.withCheckedArguments("client", client as Omit<Client, "groups">, CLIENT_ARGUMENTS, [
    "watch",
  ]);
  const { groups } = client;
  return Object.assign(checked, { groups, [LEASED_RUNS]: runs, [LINEAGE]: groups.main.lineage });
}

class EndpointClient implements Client {
  readonly groups: GroupClients;
  readonly #core: ClientCore;
  readonly #host: ClientHost;
  readonly #runs: LeasedRuns;
  readonly #endpointRequests: EndpointRequests;

  constructor(options: ClientOptions, host: ClientHost, runs: LeasedRuns) {
    const core = new ClientCore(options, host.followPage);
    const { clock, seed, limits, endpoints, wakeAt } = core.mainOptions;
    this.#core = core;
    this.#host = host;
    this.#runs = runs;
    this.groups = new GroupClients({
      core,
      askForMap: (callOptions) => this.#endpointRequests.askForMap(callOptions),
      askToLocate: (request, callOptions) =>
        core.isClosed
          ? Promise.reject(closedError("To find a key"))
          : this.#endpointRequests.askToLocate(request, callOptions),
    });
    this.#endpointRequests = new EndpointRequests({
      clock,
      seed,
      limits,
      endpoints,
      listLinks: () => this.groups.main.links.calls.listOpen(),
      wakeAt,
    });
    core.endpointRequests = this.#endpointRequests;
  }

  call(machine: string, command: Uint8Array, options?: CallOptions): Promise<Reply> {
    return this.groups.main.call(machine, command, options);
  }

  read(machine: string, query: Uint8Array, options?: ReadOptions): Promise<Reply> {
    return this.groups.main.read(machine, query, options);
  }

  watch(machine: string, request: (afterRevision: number) => Uint8Array, options?: CallOptions): AsyncIterable<Reply> {
    return this.groups.main.watch(machine, request, options);
  }

  settle(request: RequestId, options?: CallOptions): Promise<Settled> {
    return this.groups.settle(request, options);
  }

  session(options?: CallOptions): Promise<SessionLease> {
    return this.groups.main.session(options);
  }

  status(endpoint: string, options: CallOptions = {}): Promise<ReplicaReport> {
    return this.#askAt(endpoint, "for its status", (at) => this.#endpointRequests.status(at, options));
  }

  changeMembers(endpoint: string, change: MemberChange, options: CallOptions = {}): Promise<void> {
    return this.#askAt(endpoint, "for a change of members", (at) =>
      this.#endpointRequests.changeMembers(at, change, options),
    );
  }

  activateVersions(endpoint: string, force: boolean, options: CallOptions = {}): Promise<void> {
    return this.#askAt(endpoint, "for an upgrade", (at) => this.#endpointRequests.activateVersions(at, force, options));
  }

  snapshotPart(endpoint: string, place: SnapshotPlace, options: CallOptions = {}): Promise<SnapshotPart> {
    return this.#askAt(endpoint, "for a snapshot", (at) => this.#endpointRequests.snapshotPart(at, place, options));
  }

  askNode(endpoint: string | null, topic: string, content: Uint8Array, options: CallOptions = {}): Promise<Uint8Array> {
    if (this.#core.isClosed) return Promise.reject(closedError(`To ask a node about "${topic}"`));
    const ask = (at: string | null): Promise<Uint8Array> => this.#endpointRequests.askNode(at, topic, content, options);
    return endpoint === null ? ask(null) : this.#askAt(endpoint, `about "${topic}"`, ask);
  }

  endpoints(): readonly EndpointStatus[] {
    return this.#core.endpoints.status(this.groups.main.links.refusals);
  }

  close(): Promise<void> {
    return this.#runs.close(this.#core.mainOptions.clock, () => {
      this.#endpointRequests.close();
      this.groups.close();
      return this.#core.close();
    });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Runs `ask` with the endpoint of `address`. Rejects if the client is closed, or the address is malformed. */
  #askAt<T>(address: string, what: string, ask: (endpoint: string) => Promise<T>): Promise<T> {
    if (this.#core.isClosed) return Promise.reject(closedError(`To ask ${address} ${what}`));
    const isKnown = this.#core.endpoints.links.some((link) => link.endpoint === address);
    try {
      return ask(isKnown ? address : (this.#host.endpointOf?.(address) ?? address));
    } catch (error) {
      return Promise.reject(error);
    }
  }
}
