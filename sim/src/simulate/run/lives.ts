/** Starts each entry of the options `clients` and `processes`, and starts it again whenever it is killed. */
import { describeError } from "../../world/run-result.ts";
import { type DatabaseProgram, findDatabases, type InstalledDatabase } from "../databases/database.ts";
import type { HostAim } from "../faults/host-aim.ts";
import { drawDowntimeMs } from "../faults/kinds/lengths.ts";
import type { AnyOptions } from "../options.ts";
import { findCallSite } from "../platform/call-site.ts";
import type { Identity } from "../platform/context.ts";
import { PID_BASE } from "../platform/identity.ts";
import { Hosts } from "../processes/hosts.ts";
import { StepCounter } from "../clients/steps.ts";
import { COUNTED, COUNTED_IF_USED } from "../story/story.ts";
import type { ClientStage } from "../clients/stage.ts";
import { UserClient } from "../clients/user-client.ts";
import { hostNameOf } from "../tcp/addresses.ts";

const RESTART_MS = 1;
const RESTART_AFTER_EXIT_MS = 1_000;
/** From SIGTERM to SIGKILL, as in Kubernetes. */
const GRACE_MS = 30_000;

/** One entry of `clients` or `processes`. */
interface Program {
  /** Null for a client, whose lives are named by their numbers. */
  readonly name: string | null;
  readonly isEntry?: boolean;
  readonly isDatabase?: boolean;
  readonly steps: StepCounter;
  /** Prepares a life, and returns the function that runs the user's code in it. */
  readonly boot: (life: UserClient) => () => Promise<void>;
}

export class Lives {
  readonly all: UserClient[] = [];
  /** The lives that have not returned, and the dead ones whose successors have yet to start. */
  readonly running: Set<UserClient> = new Set();
  readonly hosts: Hosts;
  /** Set if a database server has died or hung. */
  databaseError: Error | null = null;
  readonly #stage: ClientStage;
  readonly #programs: readonly Program[];
  readonly #databases = new Map<string, InstalledDatabase>();
  readonly #entryStartsMs = new Map<UserClient, number>();
  /** The lives that have got SIGTERM, each with the time from its end to the start of its successor. */
  readonly #stopping = new Map<UserClient, number>();

  constructor(stage: ClientStage, { clients = [], processes = {} }: AnyOptions, hostAim: HostAim) {
    const hosts = new Hosts(stage, Object.keys(processes), hostAim);
    const databases = findDatabases({ processes });
    this.#stage = stage;
    this.hosts = hosts;
    this.#programs = [
      ...clients.map((client) => ({ name: null, boot: (life: UserClient) => () => life.perform(client) })),
      ...Object.entries(processes).map(([name, main]) => ({
        name,
        isEntry: main.isEntry === true,
        isDatabase: databases.has(name),
        boot: (life: UserClient) => {
          const database = databases.get(name);
          // The faults of clients leave a database alone. Those of processes look at `Roles.spared`.
          life.machine.isSpared = main.isSpared === true || database !== undefined;
          const parts = hosts.boot(name, life);
          if (database !== undefined) return () => life.serve(() => this.#serveDatabase(name, database));
          return () => life.serve((tools) => main({ ...tools, ...parts }));
        },
      })),
    ].map((program, index) => ({ ...program, steps: new StepCounter(index) }));
  }

  /** Databases run before `begin`, which may fill them. */
  startDatabases(): void {
    for (const program of this.#programs)
      if (program.isDatabase === true) this.#createLife(program, program.steps.client + 1)();
  }

  start(): void {
    // What `begin` has written is the initial state, which no crash may lose.
    for (const database of this.#databases.values()) database.persist();
    const programs = this.#programs.filter(({ isDatabase }) => isDatabase !== true);
    // The first step of a process may cause a fault that hits all others.
    const starts = programs.map((program) => this.#createLife(program, program.steps.client + 1));
    for (const [index, start] of starts.entries()) {
      const { name, steps } = programs[index]!;
      const delayMs = name === null ? 0 : this.hosts.aim.startDelayMs(steps.client);
      if (delayMs === 0) start();
      else this.#stage.cluster.time.after(delayMs, start);
    }
  }

  /**
   * Names a life that keeps the run from ending.
   *
   * @param endlessMs - an entry of this age need not return. A younger one may be about to fail at each start.
   */
  findStuck(endlessMs: number): string | undefined {
    const { nowMs } = this.#stage.cluster.time;
    const isEndless = (life: UserClient): boolean =>
      life.machine.process.isAlive && nowMs - (this.#entryStartsMs.get(life) ?? nowMs) >= endlessMs;
    const [stopping] = this.#stopping.keys();
    if (stopping !== undefined) return `${stopping.name} has not ended after SIGTERM`;
    const stuck = [...this.running].find((life) => !isEndless(life));
    if (stuck === undefined) return undefined;
    if (this.#entryStartsMs.has(stuck)) return `${stuck.name} exits with an error at each start`;
    const isProcess = this.#programs.some(({ name }) => name === stuck.name);
    const hint = isProcess ? ". A server should return, because its listener and its timers go on" : "";
    return `${stuck.name} has not returned after isLoaded() became false${hint}`;
  }

  #serveDatabase(name: string, program: DatabaseProgram): Promise<void> {
    if (this.#databases.has(name)) this.#stage.story.count(COUNTED_IF_USED.databaseRestarts);
    else this.#databases.set(name, this.#installDatabase(name, program));
    return this.#databases.get(name)!.serve();
  }

  #installDatabase(name: string, program: DatabaseProgram): InstalledDatabase {
    const { run, tcp, story } = this.#stage;
    return program.install({
      name,
      seed: run.seed,
      findSession: tcp.addDatabase(name, program.createDecoder),
      beginWrite: (step, what) => this.hosts.all.get(name)!.beginDatabaseWrite(step, what),
      hasLostPower: () => this.hosts.links.unpowered.has(name),
      note: (what) => void (story.add("note", name, what).isNotable = true),
      abort: (error) => {
        this.databaseError ??= error;
        run.fail("X1", error.message);
      },
    });
  }

  /** As under a supervisor, a process starts again if it has failed, or was told to stop. */
  #exit(life: UserClient, code: number): void {
    const { cluster, story } = this.#stage;
    const { machine } = life;
    if (!machine.process.isAlive) return;
    story.add("note", life.name, `exits with the code ${code}`, findCallSite().line).isNotable = true;
    story.count(`exits with the code ${code}`);
    if (code !== 0 || this.#stopping.has(life)) machine.replace!(this.#stopping.get(life) ?? RESTART_AFTER_EXIT_MS);
    if (!machine.process.isAlive) return;
    machine.process.end();
    cluster.observer.processDied(machine.address);
    this.running.delete(life);
  }

  #terminate(life: UserClient, identity: Identity, downMs: number): void {
    const { cluster, story } = this.#stage;
    const { machine } = life;
    if (this.#stopping.has(life)) return;
    this.#stopping.set(life, downMs);
    story.count("stops by SIGTERM");
    machine.process.whenEnded(() => this.#stopping.delete(life));
    machine.process.clock.after(0, () => {
      if (identity.handlers?.signal("SIGTERM") === true) return;
      story.add("note", life.name, "has no listener for SIGTERM, and ends at once").isNotable = true;
      machine.replace!(downMs);
    });
    cluster.time.after(GRACE_MS, () => {
      if (!machine.process.isAlive) return;
      story.add("note", life.name, `is killed ${GRACE_MS / 1000} s after SIGTERM`).isNotable = true;
      story.count("kills after the grace time");
      machine.replace!(downMs);
    });
  }

  /** Returns the function that starts it. */
  #createLife(program: Program, number: number): () => void {
    const { cluster, story, run } = this.#stage;
    const isClient = program.name === null;
    const identity: Identity = {
      host: program.steps.client + 1,
      hostname: hostNameOf(isClient ? `client ${program.steps.client + 1}` : this.#stage.files.hostOf(program.name)),
      pid: PID_BASE + number,
      exit: (code) => this.#exit(life, code),
      ...(!isClient && { print: (fd, bytes) => story.print(life.name, fd, bytes) }),
      noteHandled(error) {
        const [text] = describeError(error).split("\n");
        story.add("note", life.name, `has handled an uncaught ${text}`).isNotable = true;
        story.count("uncaught errors handled");
      },
    };
    const life: UserClient = new UserClient(
      this.#stage,
      program.name ?? `client ${number}`,
      number,
      program.steps,
      identity,
    );
    const { machine } = life;
    story.output.endLife(life.name);
    if (program.isEntry === true) this.#entryStartsMs.set(life, cluster.time.nowMs);
    machine.terminate = (downMs) => this.#terminate(life, identity, downMs);
    cluster.clients[program.steps.client] = machine;
    this.all.push(life);
    this.running.add(life);
    machine.replace = (downMs = drawDowntimeMs(run.random(`downtime of ${number}`))) => {
      if ((isClient && !this.running.has(life)) || !machine.process.isAlive) return;
      this.running.add(life);
      machine.process.end();
      cluster.observer.processDied(machine.address);
      story.count(COUNTED.kills);
      // The code of the old process first runs up to its next wait.
      cluster.time.after(Math.max(downMs, RESTART_MS), () => {
        const next = number + this.#programs.length;
        this.running.delete(life);
        if (isClient) story.add("note", `client ${next}`, `starts in place of client ${number}`);
        else {
          cluster.observer.processStarted(machine.address, 2);
          story.add("note", life.name, "starts again").isNotable = true;
        }
        this.#createLife(program, next)();
      });
    };
    const main = program.boot(life);
    return () => {
      if (machine.process.isAlive) run.spawn(main().then(() => machine.process.isAlive && this.running.delete(life)));
    };
  }
}
