import { writeSync } from "node:fs";
import { debuglog } from "node:util";
import { Worker } from "node:worker_threads";

import { QuorateError } from "@quorate/base";
import type { Pulse } from "@quorate/cluster";
import { CALL_KINDS, type CallTracer, describeCall, type MachineCall, nameStep } from "@quorate/machine";

/** A call is reported once it has run for this many seconds. */
const REPORT_AFTER_S = 5;
/** See `Pulse`. A machine that waits for twice as long is sure to be noticed. */
const PULSE_MS = 100;
/** Longer names and keys are cut. */
const TEXT_LENGTH_MAX = 128;

/** Indexes of the numbers that describe the running call. `serial` is 0 between calls. */
const Field = { serial: 0, node: 1, group: 2, slot: 3, index: 4, during: 5, session: 6, number: 7 } as const;
const FIELD_COUNT = 8;

/** The memory that the main thread shares with the watchdog. Each text begins with its length. */
interface SharedCall {
  readonly numbers: Float64Array;
  readonly machine: Uint16Array;
  readonly key: Uint16Array;
  readonly beats: Uint32Array;
}

/**
 * The watchdog's program, as text so that it survives the application's bundler. It writes to the
 * descriptor itself, because `process.stderr` of a worker goes through the blocked main thread.
 */
const PROGRAM = `
const { numbers, machine, key, beats, Field, kinds, afterS, pulseMs } = require("node:worker_threads").workerData;
const text = (codes) => JSON.stringify(String.fromCharCode(...codes.subarray(1, 1 + codes[0])))
  .replace(/[\\x7f-\\x9f]/g, (each) => "\\\\u00" + each.charCodeAt(0).toString(16));
let serial = 0;
let seconds = 0;
setInterval(() => Atomics.add(beats, 0, 1), pulseMs);
setInterval(() => {
  seconds = numbers[Field.serial] === serial ? seconds + 1 : 0;
  serial = numbers[Field.serial];
  if (serial === 0 || seconds !== afterS) return;
  const call = Object.fromEntries(Object.entries(Field).map(([name, index]) => [name, numbers[index]]));
  const step = call.group + ":" + call.slot + ":" + call.index;
  const msg =
    "node " + call.node + " is blocked: " + kinds[call.during] + " of machine " + text(machine) +
    (key[0] === 0 ? "" : " for key " + text(key)) +
    (call.number === 0 ? "" : " (request " + call.number + " of session " + call.session + ")") +
    " has run for " + afterS + " s. If it never ends, kill the nodes, and start them with a corrected machine" +
    (call.index === 0 && kinds[call.during] !== "checkCommand" ? "" : " or with --skip-step " + step);
  const line = require("node:tty").isatty(2)
    ? "quorate: " + msg
    : JSON.stringify({ level: "error", time: new Date().toISOString(), node: call.node, event: "step-blocks", step, msg });
  try {
    require("node:fs").writeSync(2, line + "\\n");
  } catch {
    seconds--; // Standard error is full. Try again in a second.
  }
}, 1000);
`;

/** One thread watches all nodes of the process: only one of their calls runs at a time. */
let shared: SharedCall | null = null;
let serial = 0;
let lastMachine = "";

/**
 * Returns a tracer by which a thread prints the call of a state machine that blocks the process.
 *
 * @param onError - called if the thread cannot run.
 */
export function watchSteps(node: number, onError: (error: QuorateError) => void): CallTracer {
  const { numbers, machine: machineText, key: keyText } = (shared ??= startWatchdog(onError));
  const logsSteps = debuglog("quorate-steps").enabled;
  return {
    enter(call) {
      if (logsSteps && call.index > 0) logStep(node, call);
      const { group, slot, index, machine, during, key, request } = call;
      numbers[Field.serial] = ++serial;
      numbers[Field.node] = node;
      numbers[Field.group] = group;
      numbers[Field.slot] = slot;
      numbers[Field.index] = index;
      numbers[Field.during] = CALL_KINDS.indexOf(during);
      numbers[Field.session] = request?.session ?? 0;
      numbers[Field.number] = request?.number ?? 0;
      if (machine !== lastMachine) writeText(machineText, (lastMachine = machine));
      writeText(keyText, key);
    },
    leave() {
      numbers[Field.serial] = 0;
    },
  };
}

/** Beats once `watchSteps` has started its thread. */
export const WATCHDOG_PULSE: Pulse = {
  periodMs: PULSE_MS,
  count: () => (shared === null ? 0 : Atomics.load(shared.beats, 0)),
};

/**
 * V8 aborts at some allocations without an exception, so only a line that was written before the call can
 * name it. This waits for the reader: if a line were dropped, the operator would skip the wrong step.
 */
function logStep(node: number, call: MachineCall): void {
  const line = JSON.stringify({ node, event: "step-begins", step: nameStep(call), msg: describeCall(call) });
  const escaped = line.replace(/[\u007f-\u009f]/g, (each) => `\\u00${each.charCodeAt(0).toString(16)}`);
  for (let bytes = Buffer.from(`${escaped}\n`); bytes.length > 0;) {
    try {
      bytes = bytes.subarray(writeSync(2, bytes));
    } catch (error) {
      // With any other error, nobody reads the log.
      if ((error as NodeJS.ErrnoException).code !== "EAGAIN") return;
    }
  }
}

function startWatchdog(onError: (error: QuorateError) => void): SharedCall {
  const createText = (): Uint16Array => new Uint16Array(new SharedArrayBuffer(2 * (1 + TEXT_LENGTH_MAX)));
  const call = {
    numbers: new Float64Array(new SharedArrayBuffer(8 * FIELD_COUNT)),
    machine: createText(),
    key: createText(),
    beats: new Uint32Array(new SharedArrayBuffer(4)),
  };
  const report = (cause: unknown): void => {
    const words = "a worker thread cannot run, so this node will not log which step of a machine never ends";
    onError(new QuorateError("BAD_OPTION", words, { outcome: "not-applied", cause }));
  };
  try {
    const workerData = { ...call, Field, kinds: CALL_KINDS, afterS: REPORT_AFTER_S, pulseMs: PULSE_MS };
    // The thread needs none of the application's loaders and options.
    new Worker(PROGRAM, { eval: true, workerData, execArgv: [], env: {} }).on("error", report).unref();
  } catch (cause) {
    queueMicrotask(() => report(cause));
  }
  return call;
}

function writeText(codes: Uint16Array, text: string): void {
  const length = Math.min(text.length, TEXT_LENGTH_MAX);
  codes[0] = length;
  for (let index = 0; index < length; index++) codes[1 + index] = text.charCodeAt(index);
}
