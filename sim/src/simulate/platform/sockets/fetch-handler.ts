/** The two forms in which undici, the library behind Node's `fetch`, takes a reply from its dispatcher. */
import type http from "node:http";
import type net from "node:net";

/** The form of the first version of the global dispatcher, which the package undici may still use. */
export interface Handler {
  onConnect(abort: (reason?: Error) => void): void;
  onHeaders(status: number, headers: Buffer[], resume: () => void, statusText: string): unknown;
  /** Returns false to pause the reply. */
  onData(chunk: Buffer): unknown;
  onComplete(trailers: Buffer[]): void;
  onUpgrade(status: number, headers: Buffer[], socket: net.Socket): void;
  onError(error: unknown): void;
}

/** The form that Node's `fetch` uses. */
export interface ControlledHandler {
  onRequestStart(controller: object): void;
  onResponseStart(controller: object, status: number, headers: http.IncomingHttpHeaders, statusText: string): void;
  onResponseData(controller: object, chunk: Buffer): void;
  onResponseEnd(controller: object, trailers: http.IncomingHttpHeaders): void;
  onRequestUpgrade(controller: object, status: number, headers: http.IncomingHttpHeaders, socket: net.Socket): void;
  onResponseError(controller: object, error: unknown): void;
}

export function toHandler(given: Handler | ControlledHandler): Handler {
  if (!("onRequestStart" in given)) return given;
  let resumeReply: (() => void) | undefined;
  const controller = {
    paused: false,
    pause(): void {
      controller.paused = true;
    },
    resume(): void {
      controller.paused = false;
      resumeReply?.();
    },
  };
  return {
    onConnect: (abort) => given.onRequestStart(Object.assign(controller, { abort })),
    onHeaders(status, rawHeaders, resume, statusText) {
      resumeReply = resume;
      given.onResponseStart(Object.assign(controller, { rawHeaders }), status, groupHeaders(rawHeaders), statusText);
    },
    onData(chunk) {
      given.onResponseData(controller, chunk);
      return !controller.paused;
    },
    onComplete: (trailers) => given.onResponseEnd(controller, groupHeaders(trailers)),
    onUpgrade: (status, rawHeaders, socket) =>
      given.onRequestUpgrade(Object.assign(controller, { rawHeaders }), status, groupHeaders(rawHeaders), socket),
    onError: (error) => given.onResponseError(controller, error),
  };
}

/** Names and values alternate in `list`. */
export function groupHeaders(list: readonly (Buffer | string)[]): http.IncomingHttpHeaders {
  const texts = list.map((each) => (Buffer.isBuffer(each) ? each.toString("latin1") : each));
  const headers = new Map<string, string | string[]>();
  for (let index = 0; index < texts.length; index += 2) {
    const name = texts[index]!.toLowerCase();
    const value = texts[index + 1]!;
    headers.set(name, headers.has(name) ? [headers.get(name)!, value].flat() : value);
  }
  return Object.fromEntries(headers);
}
