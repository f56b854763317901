// Makes the batches that a client and a leader would make, and applies them as a follower does.
import { encodeTuple } from "@quorate/base";
import * as api from "@quorate/machine";
import { MACHINES } from "../peers/library/machines.mjs";

const ENTRIES_PER_FILL = 1_000;
const DATE_MS = 1e12;

/** Returns a stand-in for the typed client of `machine`, whose methods return the encoded call. */
function createEncoder(machine) {
  const call = (value, { idempotencyKey } = {}) => {
    const bytes = machine.codecs.command.encode(value);
    if (idempotencyKey === undefined) return { machine: machine.name, command: bytes };
    const command = encodeTuple([idempotencyKey, api.checksumOf(bytes), bytes]);
    return { machine: api.idempotentAddress(machine.name), command };
  };
  return {
    call,
    open: (range) => call(["open", range]),
    deposit: (value, options) => call(["deposit", value], options),
  };
}

/** Returns the requests that a client sends for the calls of one turn. */
function toRequests(calls) {
  return calls;
}

export function startLog(settings) {
  const { entries, callers } = settings;
  const { machine, fill, change } = MACHINES[settings.machine](settings);
  const composite = api.compose([machine]);
  const encoder = createEncoder(machine);
  let [logTimeMs, session, number] = [0, 0, 0];

  const encode = (commands, activations = []) =>
    api.encodeBatch(++logTimeMs, commands, activations, DATE_MS + logTimeMs);
  const batchOf = (calls) => {
    const releasedTo = number;
    return encode(toRequests(calls).map((each) => ({ ...each, request: { session, number: ++number }, releasedTo })));
  };
  const onReply = (_, { error, bytes }) => {
    if (error !== "") throw new Error(`a command failed with ${error}: ${new TextDecoder().decode(bytes)}`);
    session ||= api.sessionResults.decodeOpened(bytes).session;
  };
  const apply = (batch) => composite.step(batch, onReply);

  const logVersion = composite.machines.find(({ name }) => name === api.SESSION_MACHINE).versionMax;
  const activate = (name, version) => composite.activation(name, version, logVersion);
  apply(encode([], [activate(api.SESSION_MACHINE, logVersion), activate(machine.name, machine.version)]));
  const command = api.sessionCommands.encodeOpen({ ttlMs: Number.MAX_SAFE_INTEGER });
  apply(encode([{ request: { session: 0, number: 1 }, releasedTo: 0, machine: api.SESSION_MACHINE, command }]));
  for (let from = 0; from < entries; from += ENTRIES_PER_FILL)
    apply(batchOf([fill(encoder, from, Math.min(from + ENTRIES_PER_FILL, entries))]));

  const drawCall = () => change(encoder, Math.floor(Math.random() * entries));
  return { apply, makeBatch: () => batchOf(Array.from({ length: callers }, drawCall)) };
}
