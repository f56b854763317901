/** Asks Node what an `import` means. Only a flag lets `import.meta.resolve` take the importer, so a thread has that flag. */
import { parseArgs } from "node:util";
import { MessageChannel, type MessagePort, receiveMessageOnPort, Worker } from "node:worker_threads";

const ANSWER_MS_MAX = 60_000;
const PROGRAM = `import { workerData } from "node:worker_threads";
const { port, isAnswered } = workerData;
const meta = import.meta;
port.on("message", ([specifier, importer]) => {
  try {
    port.postMessage({ url: meta.resolve(specifier, importer) });
  } catch ({ message, code }) {
    port.postMessage({ message, code });
  }
  Atomics.store(isAnswered, 0, 1);
  Atomics.notify(isAnswered, 0);
});`;

interface Thread {
  readonly port: MessagePort;
  readonly isAnswered: Int32Array;
}

type Answer = { readonly url: string } | { readonly message: string; readonly code: string };

let thread: Thread | undefined;

/** Returns a URL, whose file need not exist. */
export function resolveByNode(specifier: string, importerUrl: string): string {
  const { port, isAnswered } = (thread ??= startThread());
  Atomics.store(isAnswered, 0, 0);
  port.postMessage([specifier, importerUrl]);
  // The notification of the previous answer may come late.
  while (Atomics.load(isAnswered, 0) === 0) {
    if (Atomics.wait(isAnswered, 0, 0, ANSWER_MS_MAX) !== "timed-out") continue;
    port.close();
    thread = undefined;
    throw new Error(`Node has not resolved "${specifier}" within ${ANSWER_MS_MAX / 1000} seconds.`);
  }
  const answer = receiveMessageOnPort(port)!.message as Answer;
  if ("url" in answer) return answer.url;
  throw Object.assign(new Error(answer.message), { code: answer.code });
}

/** The thread gets the test's `--conditions`, but none of its loaders. */
function startThread(): Thread {
  const { values } = parseArgs({
    args: [...(process.env["NODE_OPTIONS"] ?? "").split(" "), ...process.execArgv],
    options: { conditions: { type: "string", short: "C", multiple: true } },
    strict: false,
  });
  const conditions = (values.conditions ?? []).map((name) => `--conditions=${name}`);
  const { port1, port2 } = new MessageChannel();
  const isAnswered = new Int32Array(new SharedArrayBuffer(4));
  new Worker(new URL(`data:text/javascript,${encodeURIComponent(PROGRAM)}`), {
    execArgv: ["--experimental-import-meta-resolve", "--no-warnings", ...conditions],
    env: {},
    workerData: { port: port2, isAnswered },
    transferList: [port2],
  }).unref();
  return { port: port1, isAnswered };
}
