/**
 * This folder puts a simulated TCP stack under Node's own `net` and `http`, in place of libuv. It alone knows their
 * private parts. `test/sim/sockets/conformance` tells whether it fits a version of Node.
 */
import { AsyncResource } from "node:async_hooks";
import net from "node:net";
import { getSystemErrorMap } from "node:util";
import { type Context, findContext, type RunScope } from "../context.ts";
import { Reference } from "../event-loop.ts";
import { findBinding, realProcess } from "../real-process.ts";
import type { TcpAddress, TcpStack } from "../tcp-stack.ts";

type StreamField =
  | "kReadBytesOrError"
  | "kArrayBufferOffset"
  | "kBytesWritten"
  | "kLastWriteWasAsync"
  | "kLastWriteErr";
type StreamBinding = Record<StreamField, number> & { readonly streamBaseState: Int32Array };

/** A connect, a write, a shutdown or a lookup. */
export interface Request {
  oncomplete(status: number | string, ...results: unknown[]): void;
}

let streams: StreamBinding | undefined;
let errorNumbers: ReadonlyMap<string, number> | undefined;

export function findSymbol(holder: object, description: string): symbol | undefined {
  return Object.getOwnPropertySymbols(holder).find((symbol) => symbol.description === description);
}

export const REPLACE_HANDLE: symbol | undefined = findSymbol(net.Socket.prototype, "kReinitializeHandle");

export function hasKnownInternals(): boolean {
  streams ??= findBinding("stream_wrap") as StreamBinding | undefined;
  const isNode = realProcess.versions["deno"] === undefined;
  return isNode && streams?.streamBaseState !== undefined && REPLACE_HANDLE !== undefined;
}

/** Node takes the results of reads and writes from a shared array. */
export function setStreamState(field: StreamField, value: number): void {
  streams!.streamBaseState[streams![field]] = value;
}

/** Returns libuv's number for an error code, and 0 for none. */
export function statusOf(code: string | null): number {
  errorNumbers ??= new Map([...getSystemErrorMap()].map(([number, [name]]) => [name, number]));
  return code === null ? 0 : errorNumbers.get(code)!;
}

export function copyAddress(from: TcpAddress | undefined, to: object): number {
  if (from === undefined) return statusOf("ENOTCONN");
  Object.assign(to, { address: from.address, family: from.address.includes(":") ? "IPv6" : "IPv4", port: from.port });
  return 0;
}

/** Returns the options and the callback of `connect` or `listen`, in a list that both accept as their only argument. */
export function normalizeArguments(values: readonly unknown[]): [Record<string, unknown>, unknown] {
  const { _normalizeArgs: normalize } = net as unknown as { _normalizeArgs: typeof normalizeArguments };
  return normalize(Array.isArray(values[0]) ? (values[0] as unknown[]) : values);
}

/** What all handles have. It belongs to the process that creates it. */
export class Handle extends Reference {
  readonly run: RunScope;
  protected readonly tcp: TcpStack;
  readonly #context: Context = findContext()!;
  #resource = new AsyncResource("VirtualTcp");

  constructor() {
    super(findContext()!.process!.loop);
    this.run = this.#context.run;
    this.tcp = this.#context.process!.tcp!;
    // A module may wait for the network at its top level.
    this.#context.releaseImport?.();
  }

  getAsyncId(): number {
    return this.#resource.asyncId();
  }

  getProviderType(): number {
    return 0;
  }

  /** An agent calls this when another request takes over the socket. */
  asyncReset(): void {
    this.#resource = new AsyncResource("VirtualTcp");
  }

  /** Steps run in promise callbacks. From a tick, further ticks precede promises, as they do after real I/O. */
  callBack(callback: () => void): void {
    this.#resource.runInAsyncScope(() =>
      realProcess.nextTick(() => {
        if (!this.run.isOver && this.#context.process!.isAlive()) callback();
      }),
    );
  }

  callBackLater(callback: () => void, ms: number = 0): void {
    // A test may close after its run what the run has left open.
    if (this.run.isOver) return realProcess.nextTick(callback);
    const request = new Reference(this.#context.process!.loop).setActive(true);
    this.tcp.after(ms, () => {
      request.setActive(false);
      this.callBack(callback);
    });
  }
}
