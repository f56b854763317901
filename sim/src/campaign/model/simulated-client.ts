import { type Client, CLIENT_LIMITS, createClient, type Dial } from "@quorate/client";
import type { Caller } from "@quorate/machine";
import { dialOver, type Socket } from "@quorate/net";
import { connectFrom, createProvingDial, type Quorate } from "@quorate/sdk";
import { MODELS } from "../../world/facts/coverage.ts";
import type { Observer } from "../../world/facts/observer.ts";
import type { Checks } from "../invariants/checks.ts";
import { createClientOpener } from "../../world/sockets.ts";
import { CLIENT_ADDRESS_BASE, type VirtualWorld } from "../../world/virtual-world.ts";
import { keyedBits, keyedSeed, Purpose } from "../../world/facts/keyed-random.ts";
import { limitsOfPart } from "../../world/facts/low-limits.ts";
import { type CallLedger, OmittedCall } from "./call-ledger.ts";
import { ObservedCaller } from "./observed-caller.ts";
import { observedDial, withRefusalObserver } from "./observed-dial.ts";
import { Process } from "../../world/process.ts";
import { clocksOf, type MachineClocks } from "../../world/machine-clocks.ts";
import { CLUSTER } from "../../world/facts/config.ts";
import type { RunConfig } from "../facts/config.ts";
import { MAIN_GROUP } from "./machines-under-test.ts";
import type { ActiveMemberships } from "../../world/active-memberships.ts";
import { type Token, usesTokens } from "../../world/tokens-file.ts";
import type { VirtualTime } from "../../world/virtual-time.ts";

/**
 * The simulator can omit calls, to find out whether a failure needs them. An omitted call is not
 * sent, and fails after this many milliseconds. This time must be above 0. Otherwise, a client that
 * repeats the call immediately would repeat it forever, and simulated time would not advance.
 */
const OMITTED_MS = 5;

/** In a run with clients that reach only one node, every third client is one of them. */
const ONE_NODE_CLIENT_EVERY = 3;

/** The lower indexes belong to the main client, the keyed client and `connect`. */
const GUEST_INDEX_FROM = 3;

/** The parts of the simulated world that a client uses. */
interface ClientWorld {
  readonly world: VirtualWorld;
  readonly nodes: readonly { readonly id: number; readonly endpoint: string }[];
  readonly replaceClient: (client: SimulatedClient) => void;
  readonly config: Pick<
    RunConfig,
    "nodes" | "kinds" | "oneNodeClients" | "sessionTtlMs" | "keyedSessionTtlMs" | "lowLimits"
  >;
  readonly areFaultsActive: boolean;
  /** The nodes that must work after healing. */
  readonly calmCore: readonly { readonly id: number }[];
  readonly members: Pick<ActiveMemberships, "currentMembers">;
  anyNode(bits: number): number;
  readonly seed: number;
  readonly time: VirtualTime;
  readonly observer: Observer;
  /** The groups, in ascending order of their numbers. */
  readonly groups: readonly { readonly checks: Checks | null }[];
  readonly calls: CallLedger;
  /** Whether the load phase still runs. */
  readonly isLoaded: boolean;
  /** Returns the number of the next client call, counted over all clients of the run. */
  nextCall(): number;
}

/**
 * One client process. It runs the production client, whose connections cross the simulated network
 * as bytes.
 */
export class SimulatedClient {
  /** Identifies this client in the network and in reports. */
  readonly id: number;
  readonly process: Process;
  /** The client of group 1. */
  readonly client: Client;
  /** The client of group 1, wrapped so that observers see each call. Client programs use this. */
  readonly caller: Caller;
  /** The sockets of this client that have not closed yet. */
  readonly sockets: Set<Socket> = new Set();
  readonly #world: ClientWorld;
  /**
   * The only node to which this client can connect; 0 if it can connect to all. After healing,
   * {@link reaches} may allow the other nodes too.
   */
  readonly #onlyNode: number;
  /** Whether this client can connect to only one node. */
  readonly #isLimited: boolean;
  readonly #isFinal: boolean;
  readonly #number: number;
  readonly #token: Token;
  #keyedClient: Client | null = null;
  #guestCount = 0;

  /** @param number - the number of this client among all clients of the run, from 1. */
  constructor(world: ClientWorld, number: number, sessionTtlMs: number, token: Token = "admin") {
    this.#world = world;
    this.#token = token;
    this.#number = number;
    this.id = CLIENT_ADDRESS_BASE + number;
    const clocks: MachineClocks = clocksOf(world, this.id);
    this.process = new Process(world.time, clocks);
    this.process.onReached = (moment) => {
      if (moment === "run-detached") world.world.coverage.hit("call detached from its run");
    };
    const { nodes, oneNodeClients } = world.config;
    this.#isLimited = oneNodeClients && world.isLoaded && number % ONE_NODE_CLIENT_EVERY === 0;
    this.#onlyNode = this.#isLimited ? 1 + (keyedBits(world.seed, Purpose.clientSeed, number) % nodes) : 0;
    // The client of the final checks omits no calls.
    this.#isFinal = !world.isLoaded;
    this.client = this.#createClient(0, sessionTtlMs);
    this.caller = this.observe(this.client, MAIN_GROUP);
    world.observer.processStarted(this.id, 1);
  }

  /** The callers of the keyed machines. They find the groups and their leaders as in production. */
  get groups(): Client["groups"] {
    this.#keyedClient ??= this.#createClient(1, this.#world.config.keyedSessionTtlMs);
    return this.#keyedClient.groups;
  }

  /** Ends the sessions of {@link groups} that end with their client. It must not be used afterwards. */
  async closeGroups(): Promise<void> {
    await this.#keyedClient?.close();
  }

  /** Returns one more client of this process, with a session of its own. The observers do not see its calls. */
  createGuest(): Client {
    return this.#createClient(GUEST_INDEX_FROM + this.#guestCount++, this.#world.config.sessionTtlMs);
  }

  /** Empty in a run without tokens. */
  get tokenName(): Token | "" {
    return usesTokens(this.#world.config) ? this.#token : "";
  }

  /** The addresses of the nodes to which this client can connect. */
  get endpoints(): readonly string[] {
    return this.#world.nodes.filter(({ id }) => this.reaches(id)).map(({ endpoint }) => endpoint);
  }

  /** Whether the only node that this client knew need not work after healing. It may never have learned of the others. */
  get hasLostItsNode(): boolean {
    return this.#isLimited && this.endpoints.length > 1;
  }

  /** Returns what `connect` returns in production. The observers do not see its calls. */
  connect(): Quorate {
    const seed = keyedSeed(this.#world.seed, Purpose.clientSeed, this.#number, 2);
    const platform = { clock: this.process.clock, createDial: () => this.#createDialler(), seed };
    return connectFrom({ ...platform, owner: `client ${this.id}`, staysAtOneNode: this.#isLimited }, this.endpoints);
  }

  /** Wraps a caller whose requests belong to `group`, so that observers see each call. */
  observe(client: Caller, group: number): Caller {
    const world = this.#world;
    const checks = world.groups[group - MAIN_GROUP]!.checks;
    const who = `client ${this.id}`;
    return new ObservedCaller(client, {
      rejectIfOmitted: () => {
        if (this.#isFinal || world.calls.begin(this.#number)) return null;
        return this.sleep(OMITTED_MS).then(() => {
          throw new OmittedCall();
        });
      },
      invoked: (kind, machine, level, message) => {
        const call = world.nextCall();
        world.observer.callInvoked(this.id, call, kind, machine, level, message, group);
        return call;
      },
      commandApplied: (machine, reply) => checks?.replied(who, machine, reply),
      queryAnswered: (machine, query, reply) => checks?.queryAnswered(who, machine, query, reply),
      answered: (call, reply) => {
        world.world.coverage.countCall(MODELS, world.areFaultsActive);
        world.observer.callAnswered(this.id, call, reply, group);
      },
      watchDelivered: (revision) => world.observer.watchDelivered(this.id, revision, group),
      failed: (call, error) => world.observer.callFailed(this.id, call, error, group),
    });
  }

  /**
   * Returns whether this client can connect to a node.
   *
   * Some clients can connect to only one node. After healing, such a client can connect to all
   * nodes if its one node need not work, or is no longer a member of the cluster.
   */
  reaches(node: number): boolean {
    const only = this.#onlyNode;
    if (only === 0 || node === only) return true;
    const { areFaultsActive, calmCore, members } = this.#world;
    const { voters = [], nonVoters = [] } = members.currentMembers ?? {};
    const isMember = [...voters, ...nonVoters].some((member) => member.node === only);
    return !areFaultsActive && !(isMember && calmCore.some(({ id }) => id === only));
  }

  /** Picks a node to which this client may send a request directly. */
  anyNode(bits: number): number {
    const node = this.#world.anyNode(bits);
    return this.reaches(node) ? node : this.#onlyNode;
  }

  get address(): number {
    return this.id;
  }

  readonly replace = (): void => this.#world.replaceClient(this);

  /**
   * Resolves after `ms` milliseconds on the clock of this client. Never resolves if the client dies
   * first.
   */
  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.process.clock.after(ms, resolve);
    });
  }

  /** @param index - distinguishes the clients of this process. */
  #createClient(index: number, sessionTtlMs: number): Client {
    const { seed, config } = this.#world;
    return createClient({
      endpoints: this.endpoints,
      staysAtOneNode: this.#isLimited,
      dial: this.#createDialler(),
      clock: this.process.clock,
      seed: keyedSeed(seed, Purpose.clientSeed, this.#number, index),
      sessionTtlMs,
      limits: { ...CLIENT_LIMITS, timeoutMs: 5000, ...limitsOfPart("client", config.lowLimits) },
    });
  }

  /** Returns the production dialler, wrapped so that the checks see each request and each refusal. */
  #createDialler(): Dial {
    const world = this.#world;
    const openSocket = createClientOpener(world.world, this);
    const credential = this.tokenName;
    const dial = dialOver({ clock: this.process.clock, cluster: CLUSTER, credential, openSocket });
    const observed = observedDial(
      credential === "" ? dial : createProvingDial(dial),
      world.observer,
      this.id,
      credential,
    );
    return withRefusalObserver(observed, (call, { message }) =>
      world.groups[call.group - MAIN_GROUP]?.checks?.refusals.copyRefused(call, message),
    );
  }
}
