/**
 * Stands in for the package thread-stream, which runs pino's transports in a real thread. There, they would write real
 * files and reach real hosts. Here, a transport has its own modules, but the files, sockets and clock of its process.
 */
import { EventEmitter } from "node:events";
import type { Writable } from "node:stream";
import threads from "node:worker_threads";
import { overlay } from "./own-globals.ts";
import { Registry } from "./registry.ts";
import type { Sources } from "./sources.ts";

interface Options {
  /** A module whose default export creates the destination. */
  readonly filename: string;
  readonly workerData?: object;
}

interface Destination extends Writable {
  flush?(done: () => void): void;
}

/** Returns the class `ThreadStream` for the life that has `ownProcess`. */
export function createTransportClass(sources: Sources, ownProcess: object): unknown {
  return class ThreadStream extends Transport {
    constructor(options: Options) {
      super((parentPort) => openDestination(sources, ownProcess, options, parentPort));
    }
  };
}

async function openDestination(
  sources: Sources,
  ownProcess: object,
  { filename, workerData = {} }: Options,
  parentPort: EventEmitter,
): Promise<Destination> {
  const realImport = (file: string): Promise<Record<string, unknown>> =>
    registry.import(sources.find(file, process.execPath, "import"), false);
  const ofThread = { ...threads, isMainThread: false, parentPort, workerData: { workerData } };
  const replacements = new Map<string, unknown>([
    ["real-require", { realImport, realRequire: (file: string) => registry.require(file, process.execPath) }],
    ["worker_threads", ofThread],
    ["node:worker_threads", ofThread],
  ]);
  const registry: Registry = new Registry(sources, overlay(ownProcess, {}), { replacements });
  const { default: create } = await realImport(filename);
  return (create as (options: object) => Destination | Promise<Destination>)(workerData);
}

class Transport extends EventEmitter {
  writable = true;
  closed = false;
  #destination: Destination | null = null;
  /** The calls that came before the destination was open. */
  readonly #waiting: ((destination: Destination) => void)[] = [];

  constructor(open: (parentPort: EventEmitter) => Promise<Destination>) {
    super();
    const parentPort = new EventEmitter();
    // pino sends its configuration before the transport listens.
    this.on("message", (message) => {
      parentPort.emit("message", message);
      parentPort.on("newListener", (event, listener: (message: unknown) => void) => {
        if (event === "message") queueMicrotask(() => listener(message));
      });
    });
    open(parentPort).then(
      (destination) => this.#begin(destination),
      (error: unknown) => this.emit("error", error),
    );
  }

  get ready(): boolean {
    return this.#destination !== null;
  }

  write(line: string): boolean {
    if (this.writable) this.#use((destination) => destination.write(line));
    else setImmediate(() => this.emit("error", new Error("the worker is ending")));
    return this.writable;
  }

  flush(done: () => void = () => undefined): void {
    this.#use((destination) => (destination.flush?.length ? destination.flush(done) : setImmediate(done)));
  }

  /** Each line goes to the destination at once. */
  flushSync(): void {}

  end(): void {
    if (this.writable) this.#use((destination) => destination.end());
    this.writable = false;
  }

  /** Only the handles of the destination keep the process alive. */
  ref(): void {}

  unref(): void {}

  #begin(destination: Destination): void {
    this.#destination = destination;
    destination.on("error", (error) => this.emit("error", error));
    destination.on("close", () => {
      this.closed = true;
      this.writable = false;
      this.emit("finish");
      this.emit("close");
    });
    for (const call of this.#waiting.splice(0)) call(destination);
    this.emit("ready");
  }

  #use(call: (destination: Destination) => void): void {
    if (this.#destination === null) this.#waiting.push(call);
    else call(this.#destination);
  }
}
