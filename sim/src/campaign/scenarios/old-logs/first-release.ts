/** Imitates how the first release wrote logs and snapshots. `test/compat` has data of that release itself. */
import { concatenate, decodeTuple, encodeTuple } from "@quorate/base";
import { kvMachine } from "@quorate/kv";
import { lockMachine } from "@quorate/lock";
import { promiseOf } from "@quorate/cluster";
import { createHost, initialMembers, memoryNetwork, type Replica } from "@quorate/log";
import {
  compose,
  type Composite,
  type Image,
  type MachineDefinition,
  readWholeImage,
  recordImage,
  recordRestore,
  SESSION_LIMITS,
  type Shape,
} from "@quorate/machine";
import { MAIN_GROUP } from "@quorate/ranges";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import { hostLimitsOf } from "../../../world/node-options.ts";
import { Process } from "../../../world/process.ts";
import { journal } from "../journal.ts";
import type { Random } from "../../../world/facts/random.ts";
import { EMPTY_LEDGER, type Ledger, ledger } from "./ledger.ts";

const utf8 = new TextEncoder();

/** Starts the main group on each machine. Kill the node to end it. */
export function startFirstRelease({ world, name, nodes }: VirtualCluster, random: Random): Promise<Replica[]> {
  const network = memoryNetwork((_from, to, _bytes, deliver) =>
    world.time.after(0.5, () => nodes[to - 1]!.process?.enter(deliver)),
  );
  return Promise.all(
    nodes.map((node) => {
      node.process = new Process(world.time, node.clocks);
      const host = createHost({
        cluster: name,
        id: node.id,
        initialNodes: nodes.map(({ id }) => id),
        join: false,
        disk: node.disk.memory,
        transport: network.transport(node.id),
        clock: node.process.clock,
        seed: random.below(2 ** 30),
        ...hostLimitsOf({ checkpointEntries: random.pick([5, 13, 1000]) }),
        onFailed: (error) => node.failures.push(error),
      });
      const options = { group: MAIN_GROUP, machine: composeOld(), members: initialMembers([]) };
      return promiseOf<Replica>((done) => host.open(options, done));
    }),
  );
}

/** Claims that its machines are in force, so that the log never gets an activation. */
function composeOld(): Composite {
  let state = EMPTY_LEDGER;
  const definitions = [kvMachine(), lockMachine, journal(), ledger(false, (next) => (state = next))];
  const composite = compose(definitions as MachineDefinition<Shape>[]);
  const own: Partial<Composite> = {
    versions: new Map(definitions.map(({ name }) => [name, 1])),
    machines: definitions.map(({ name }) => ({ name, versionMin: 1, versionMax: 1 })),
    image: () => (composite.revision === 0 ? composite.image() : toOldImage(composite.image(), state)),
  };
  return new Proxy(composite, {
    get(_target, name: keyof Composite) {
      const value: unknown = own[name] ?? composite[name];
      return typeof value === "function" ? (value.bind(composite) as unknown) : value;
    },
  });
}

/** The head lacked one limit, and the image of a reducer was just its state. The ledger is the last machine. */
function toOldImage(image: Image, state: Ledger): Image {
  const reader = recordRestore(
    (record) => records.push(record),
    () => undefined,
  );
  const records: Uint8Array[] = [];
  reader.push(readWholeImage(image));
  const head = decodeTuple(records[0]!) as unknown[];
  const limits = (head[4] as number[]).toSpliced(Object.keys(SESSION_LIMITS).indexOf("resultBytesMax"), 1);
  const old = records.with(0, encodeTuple(head.with(4, limits))).with(-2, encodeOldValue(state));
  return recordImage(old.values());
}

/** CBOR with sorted keys, in which every safe integer is an integer and every other number a 64-bit float. */
export function encodeOldValue(value: unknown): Uint8Array {
  if (value === null || typeof value === "boolean") return Uint8Array.of(value === null ? 0xf6 : 0xf4 + Number(value));
  if (typeof value === "string") return withLength(3, utf8.encode(value));
  if (value instanceof Uint8Array) return withLength(2, value);
  if (Array.isArray(value)) return concatenate([headOf(4, value.length), ...value.map(encodeOldValue)]);
  if (typeof value === "object") {
    const fields = Object.entries(value).sort(([one], [other]) => one.length - other.length || (one < other ? -1 : 1));
    return concatenate([headOf(5, fields.length), ...fields.flat().map(encodeOldValue)]);
  }
  if (typeof value !== "number") throw new TypeError(`the first release has no values of type ${typeof value}`);
  if (Number.isSafeInteger(value)) return value < 0 ? headOf(1, -1 - value) : headOf(0, value);
  const float = new Uint8Array(9).fill(0xfb);
  new DataView(float.buffer).setFloat64(1, value);
  return float;
}

function withLength(major: number, bytes: Uint8Array): Uint8Array {
  return concatenate([headOf(major, bytes.length), bytes]);
}

function headOf(major: number, argument: number): Uint8Array {
  if (argument < 24) return Uint8Array.of((major << 5) | argument);
  const size = [1, 2, 4, 8].findIndex((bytes) => argument < 256 ** bytes);
  const digits = Array.from({ length: 2 ** size }, (_, index) => Math.floor(argument / 256 ** index) % 256);
  return Uint8Array.of((major << 5) | (24 + size), ...digits.reverse());
}
