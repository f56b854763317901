/**
 * The machine of one process: its `net`, its `disk` and its files, and the steps that they add to the process's code.
 *
 * A fault may strike in the middle of synchronous code. That code runs on to its next `await` (`platform/death.ts`), with
 * its sends dropped if its process is dead, and held back if it is paused.
 *
 * Invariants:
 * - A message reaches only the life that exists when it arrives.
 * - A pause changes the order of neither messages nor writes.
 */
import type { HostStep } from "../faults/host-step.ts";
import type { ClientMachine } from "../../world/virtual-world.ts";
import type { AimedFault, ProcessTools } from "../options.ts";
import { findCallSite, findDistantCallSite } from "../platform/call-site.ts";
import { haltIfDead } from "../platform/death.ts";
import type { ClientStage } from "../clients/stage.ts";
import type { StepCounter } from "../clients/steps.ts";
import { COUNTED_OF_HOSTS } from "../story/story.ts";
import { checkTool } from "../clients/tool-arguments.ts";
import type { UserClient } from "../clients/user-client.ts";
import { copy, copyArgument } from "./copy.ts";
import { Disk } from "../faults/disk.ts";
import type { HostAim } from "../faults/host-aim.ts";
import type { HostFaults } from "../faults/host-faults.ts";
import type { MessageHit } from "../faults/kinds/kind.ts";
import { KINDS } from "../faults/kinds/table.ts";
import type { Links } from "../faults/links.ts";
import { showPath, showStep, topicOfPath } from "../platform/files/names.ts";
import type { FileStep } from "../files/settings.ts";
import { topicOf } from "./topic.ts";
import type { Message } from "../story/traffic.ts";

/** What the hosts of one run share. */
export interface HostSurroundings {
  readonly stage: ClientStage;
  readonly all: ReadonlyMap<string, Host>;
  readonly links: Links;
  readonly aim: HostAim;
  readonly faults: HostFaults;
}

/** What dies with a life. */
interface Life {
  readonly machine: ClientMachine;
  readonly steps: StepCounter;
  readonly skipsRun: (error: unknown) => boolean;
  /** What has waited for a pause, oldest first. Sends have their own queue, so that none runs the user's code. */
  readonly tasks: (() => void)[];
  readonly sends: (() => void)[];
  /** The messages that wait for the listener. */
  readonly inbox: Message[];
  listener: ((message: unknown, from: string) => unknown) | null;
}

export class Host {
  readonly name: string;
  readonly disk: Disk;
  readonly #hosts: HostSurroundings;
  /** Null until the first life starts. */
  #life: Life | null = null;
  #firstAddress = 0;

  constructor(hosts: HostSurroundings, name: string) {
    this.name = name;
    this.disk = new Disk(hosts.stage.cluster.time);
    this.#hosts = hosts;
  }

  get hasStarted(): boolean {
    return this.#life !== null;
  }

  /** That of the latest life. */
  get machine(): ClientMachine {
    return this.#life!.machine;
  }

  boot(client: UserClient): Pick<ProcessTools, "name" | "net" | "disk"> {
    const { machine, steps, files } = client;
    const { stage } = this.#hosts;
    const life: Life = {
      machine,
      steps: steps!.counter,
      skipsRun: (error) => client.skipsRun(error),
      tasks: [],
      sends: [],
      inbox: [],
      listener: null,
    };
    this.#life = life;
    this.#firstAddress ||= machine.address;
    // After a kill, the operating system still writes what it has got.
    machine.process.whenEnded(() => this.disk.crash());
    // With nodes, timers get the faults of clients, which outlast sessions and locks.
    if (stage.cluster.nodes.length === 0) steps!.prepareTimer = (ms) => this.#prepareTimer(life, ms);
    this.disk.journal = files.volume.journal;
    files.faults = {
      takeStep: (step) => this.#changeFile(life, step),
      beginSync: (path) => this.#beginSync(life, path),
    };
    const send = (...values: [to: unknown, message: unknown]): void => {
      checkTool("net.send", values);
      const [to, message] = values;
      this.#send(life, String(to), message);
      haltIfDead(send);
    };
    return {
      name: this.name,
      net: {
        send,
        listen: (...values) => {
          checkTool("net.listen", values);
          this.#listen(life, values[0]);
        },
      },
      disk: {
        read: (...values) => {
          checkTool("disk.read", values);
          return this.#read(life);
        },
        append: (...values) => {
          checkTool("disk.append", values);
          return this.#append(life, values[0]);
        },
      },
    };
  }

  /** For a database, whose real server writes its own files. Returns the duration of the step. */
  beginDatabaseWrite(topic: "commit" | "sync", what: string): number {
    const step = this.#stepOf(this.#life!, topic, "write");
    const when = `${topic === "sync" ? "while it syncs" : "before it completes"} ${what}`;
    return this.#syncMsOf(step, this.#take(this.#life!, step, when, ""), () => what);
  }

  /** Timers are told apart by their delays, because a stack for each would double the cost of a run. */
  #prepareTimer(life: Life, ms: number): () => void {
    const { stage, aim } = this.#hosts;
    const line = stage.story.traffic === null ? "" : findCallSite().line;
    return () => {
      const roundedMs = 2 ** (32 - Math.clz32(ms));
      aim.noteTimer(roundedMs);
      this.#take(life, this.#stepOf(life, `timer below ${roundedMs} ms`), "in a wait", line);
    };
  }

  #send(life: Life, to: string, given: unknown): void {
    const { all } = this.#hosts;
    if (!all.has(to))
      throw new TypeError(`net.send: there is no process "${to}". The processes are ${[...all.keys()].join(", ")}.`);
    const value = copyArgument("net.send", given);
    const topic = topicOf(value);
    const step = this.#stepOf(life, `send ${topic}`, to === this.name ? "other" : "send", to);
    const fault = this.#take(life, step, `before it sends ${topic} to ${to}`);
    this.#inTurn(life, () => this.#transmit({ from: this.name, to, topic, value }, step, fault), life.sends);
    this.#take(life, this.#stepOf(life, `sent ${topic}`, "sent", to), `right after it sends ${topic} to ${to}`);
  }

  #transmit(message: Message, step: HostStep, fault: AimedFault | undefined): void {
    const { stage, links, aim, all } = this.#hosts;
    const { story, cluster } = stage;
    const { time } = cluster;
    const receiver = all.get(message.to)!;
    const link = links.get(this.name, message.to);
    const latencyMs = aim.latencyMs({ ...step, moment: "send" }, stage.isLoaded());
    const inOrderMs = links.enqueue(link, aim.mix.reorders && step.moment === "send" ? 0 : latencyMs);
    const arrivalMs = Math.max(inOrderMs, time.nowMs + latencyMs);
    const isCut = link.cuts > 0;
    const arrive = (): void => receiver.#arrive(message, isCut);
    const deliver = (): void => time.at(arrivalMs, arrive);
    cluster.hash.addText(step.site);
    cluster.hash.add(arrivalMs);
    story.count(COUNTED_OF_HOSTS.messages);
    story.traffic?.sent(message);
    const definition = fault && KINDS[fault.kind].atProcesses;
    // A pause may have held the message back until the recovery.
    if (definition?.family !== "message" || stage.load.isClosed) return deliver();
    const hit: MessageHit = {
      text: `${story.show(message.value)} to ${message.to}`,
      tell: (counted, what) => {
        story.count(counted);
        this.#record(fault!, what);
      },
      drop: () => time.at(arrivalMs, () => receiver.#arrive(message, true)),
      deliver,
      deliverLate: (ms) => stage.ledger.keepActive(arrivalMs - time.nowMs + ms, arrive),
    };
    definition.strike(hit, fault!);
  }

  /** A partition stops the messages that are sent while it lasts. Those on their way still arrive, as they may in a real one. */
  #arrive(message: Message, isCut: boolean): void {
    const { stage, all } = this.#hosts;
    const life = this.#life!;
    const sender = all.get(message.from)!;
    const { network } = stage.cluster;
    // `faults.disconnect` cuts a life off from all addresses that exist then, which may lack that of a peer's latest life.
    const isDisconnected =
      sender !== this &&
      (network.isCut(sender.#firstAddress, life.machine.address) ||
        network.isCut(sender.machine.address, this.#firstAddress));
    if (isCut || isDisconnected || !life.machine.process.isAlive) return stage.story.traffic?.lost(message);
    life.inbox.push(message);
    if (life.listener !== null) this.#receive(life);
  }

  #listen(life: Life, listener: Life["listener"]): void {
    if (typeof listener !== "function") throw new TypeError("net.listen needs a function.");
    if (life.listener !== null)
      throw new TypeError(`net.listen: ${this.name} has a listener already, and can have only one.`);
    life.listener = listener;
    for (const _ of life.inbox) this.#hosts.stage.cluster.time.after(0, () => this.#receive(life));
  }

  /** Hands the oldest message to the listener. */
  #receive(life: Life): void {
    const { story, run } = this.#hosts.stage;
    const message = life.inbox.shift()!;
    const { from, topic } = message;
    this.#take(
      life,
      this.#stepOf(life, `receive ${topic}`, "other", from),
      `before it receives ${topic} from ${from}`,
      "",
    );
    this.#inTurn(life, () => {
      story.count(COUNTED_OF_HOSTS.messagesReceived);
      story.traffic?.received(message);
      const result = life.listener!(copy(message.value), from);
      const failIfAlive = (error: unknown): void => {
        if (life.machine.process.isAlive && !life.skipsRun(error)) throw error;
      };
      if (result instanceof Promise) run.spawn(result.catch(failIfAlive));
    });
  }

  #read(life: Life): Promise<unknown[]> {
    const { stage, aim } = this.#hosts;
    return new Promise((resolve) => {
      if (!life.machine.process.isAlive) return;
      this.disk.after(aim.latencyMs(this.#stepOf(life, "read"), false), () => {
        const records = copy(this.disk.synced) as unknown[];
        stage.story.traffic?.read(this.name, records);
        this.#inTurn(life, () => resolve(records));
      });
    });
  }

  #append(life: Life, given: unknown): Promise<void> {
    const { story, cluster } = this.#hosts.stage;
    const record = copyArgument("disk.append", given);
    const topic = topicOf(record);
    const step = this.#stepOf(life, `write ${topic}`, "write");
    const fault = this.#take(life, step, `before it writes ${topic}`);
    return new Promise((resolve) => {
      if (!life.machine.process.isAlive) return;
      const ms = this.#syncMsOf(step, fault, () => story.show(record));
      cluster.hash.addText(step.site);
      story.count(COUNTED_OF_HOSTS.writes);
      const tellSync = story.traffic?.appended(this.name, record);
      // Late in the write, so that others may have acted on it.
      cluster.time.after(0.9 * ms, () =>
        this.#take(life, this.#stepOf(life, `sync ${topic}`), `while it writes ${topic}`, ""),
      );
      this.disk.append(record, ms, () => {
        tellSync?.();
        this.#take(life, this.#stepOf(life, `synced ${topic}`), `right after it has synced ${topic}`, "");
        this.#inTurn(life, resolve);
      });
    });
  }

  #changeFile(life: Life, change: FileStep): void {
    const { story } = this.#hosts.stage;
    const line = story.traffic === null ? "" : findDistantCallSite().line;
    const step = { ...this.#stepOf(life, `${change.verb} ${topicOfPath(change.path)}`), isAtFile: true };
    this.#take(life, step, `before it ${showStep(change)}`, line);
    if (life.machine.process.isAlive && change.bytes !== undefined) story.count(COUNTED_OF_HOSTS.writes);
  }

  #beginSync(life: Life, path: string): number {
    const step = this.#stepOf(life, `begins to sync ${topicOfPath(path)}`, "write");
    const fault = this.#take(life, step, `before it syncs ${showPath(path)}`);
    return this.#syncMsOf(step, fault, () => showPath(path));
  }

  #record({ kind }: AimedFault, text: string): void {
    this.#hosts.stage.ledger.record({ cause: "aimed", kind, target: this.name, text });
  }

  /** Returns the duration of a sync, which the fault of its step may extend. */
  #syncMsOf(step: HostStep, fault: AimedFault | undefined, describe: () => string): number {
    const { stage, aim } = this.#hosts;
    let ms = aim.latencyMs(step, stage.isLoaded());
    const definition = fault && KINDS[fault.kind].atProcesses;
    if (definition?.family === "write") {
      const tell = (what: string): void => this.#record(fault!, what);
      const delay = (moreMs: number): void => {
        ms += moreMs;
        stage.ledger.keepActive(ms);
      };
      definition.strike({ text: describe(), tell, delay }, fault!);
    }
    return ms;
  }

  /** Runs a task of a life now, or after its pause, or never if it dies. */
  #inTurn(life: Life, task: () => void, queue: (() => void)[] = life.tasks): void {
    const { process } = life.machine;
    if (!process.isAlive) return;
    queue.push(task);
    process.enter(() => queue.shift()!());
  }

  #stepOf({ steps }: Life, topic: string, moment: HostStep["moment"] = "other", peer: string = ""): HostStep {
    const { client, site, count } = steps.nextAt(peer === "" ? topic : `${topic}, ${peer}`);
    return {
      client,
      site,
      count,
      topic,
      moment,
      name: this.name,
      peer,
      hasUnsyncedWrites: this.disk.hasUnsyncedWrites,
    };
  }

  /**
   * Takes a step. Returns its fault if that hits only this message or write, which the caller then must do.
   *
   * @param line - by default, the caller's line in the user's code.
   */
  #take({ machine }: Life, step: HostStep, when: string, line?: string): AimedFault | undefined {
    const { stage, faults } = this.#hosts;
    if (!machine.process.isRunning) return undefined;
    return faults.strikeAt(this, step, when, () => line ?? (stage.story.traffic === null ? "" : findCallSite().line));
  }
}
