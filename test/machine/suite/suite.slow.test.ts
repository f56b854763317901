import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor } from "@quorate/base";
import { type MachineDefinition, recordImage } from "@quorate/machine";
import { listChecks as machineSuite } from "../../../packages/quorate/src/machine-suite/index.ts";
import { alarms, type AlarmShape } from "../log-of-machines.ts";

type Machine = ReturnType<typeof alarms.create>;
/** The machine's internal state, so that tests can corrupt it. */
type Inside = Machine & { alarms: [string, number, number][]; rung: unknown[] };

/** A definition with one defect: `harm` modifies each new machine, including restored ones. */
function planted(
  harm: (machine: Inside) => void,
  change: Partial<MachineDefinition<AlarmShape>> = {},
): MachineDefinition<AlarmShape> {
  const harmed = (machine: Machine): Machine => {
    harm(machine as Inside);
    return machine;
  };
  return {
    ...alarms,
    create: (context) => harmed(alarms.create(context)),
    restore(context, version) {
      const restore = alarms.restore(context, version);
      return { push: (chunk) => restore.push(chunk), end: () => harmed(restore.end()) };
    },
    ...change,
  };
}

/** Runs the suite, and returns the names of the checks that fail. */
function failures(definition: MachineDefinition<AlarmShape>): string[] {
  const checks = machineSuite(definition, {
    command: (random) => [`text ${Math.floor(random() * 5)}`, Math.floor(random() * 300)],
    query: (random) => `text ${Math.floor(random() * 5)}`,
    ...(watches(definition) ? { watch: () => null } : {}),
  });
  return checks
    .filter(({ run }) => {
      try {
        run();
        return false;
      } catch (error) {
        assert.match(String(error), /seed 1, run \d+/);
        return true;
      }
    })
    .map(({ name }) => name.slice("alarms: ".length));
}

function watches(definition: MachineDefinition<AlarmShape>): boolean {
  return (
    definition.create({ resultBytesMax: 4 << 20, holdsLock: () => false, sessionLives: () => true }).watch !== undefined
  );
}

test("a machine that does everything right passes", () => {
  assert.deepEqual(failures(planted(() => {})), []);
});

let impure = 0;
const wrong: readonly (readonly [what: string, caughtBy: string, definition: MachineDefinition<AlarmShape>])[] = [
  [
    "a result from a counter outside the machine",
    "the same steps give the same results and the same image",
    planted((machine) => {
      machine.apply = () => ++impure % 2 === 0;
    }),
  ],
  [
    "an undo that takes back more than one command",
    "undo reverts only the last command",
    planted((machine) => {
      machine.undo = () => {
        machine.alarms = [];
      };
    }),
  ],
  [
    "an image of the live state",
    "later steps do not change an image",
    planted((machine) => {
      machine.image = () =>
        recordImage(
          (function* () {
            yield encodeCbor([machine.alarms, machine.rung]);
          })(),
        );
    }),
  ],
  [
    "an image whose chunks ignore the size asked for",
    "an image has chunks of at most the requested size, and every size restores the same state",
    planted((machine) => {
      const { image } = machine;
      machine.image = () => {
        const inner = image.call(machine);
        return { next: () => inner.next(1 << 20), release: () => inner.release() };
      };
    }),
  ],
  [
    "a part of the state that is not in the image",
    "a restored machine behaves like the original",
    planted((machine) => {
      let count = 0;
      machine.apply = () => ++count % 3 === 0;
    }),
  ],
  [
    "a throw in the middle of a change",
    "a command that throws leaves the state unchanged",
    planted((machine) => {
      const { apply } = machine;
      machine.apply = (command, at) => {
        const result = apply.call(machine, command, at);
        if (command[0] === "text 3") throw new Error("too late");
        return result;
      };
    }),
  ],
  [
    "an advance that rings before the time",
    "advance changes the state only once dueMs is reached",
    planted((machine) => {
      machine.advance = (at) => void machine.rung.push([machine.alarms.shift()?.[0] ?? "", at.revision, at.logTimeMs]);
    }),
  ],
  [
    "a dueMs for which nothing happens",
    "advance changes the state only once dueMs is reached",
    planted((machine) => {
      machine.advance = () => {};
    }),
  ],
  [
    "an end of a session that counts itself",
    "ending a session again, or ending one that owns nothing, changes nothing",
    planted((machine) => {
      machine.sessionEnded = (session) => void machine.rung.push([`end ${session}`, 0, 0]);
    }),
  ],
  [
    "a query that forgets",
    "a query changes nothing, and a restored machine answers alike",
    planted((machine) => {
      machine.query = () => machine.rung.pop() !== undefined;
    }),
  ],
  [
    "a restore that takes an image that is cut",
    "a restore does not change the running machine, and rejects a truncated image",
    planted(() => {}, { restore: (context) => ({ push: () => {}, end: () => alarms.create(context) }) }),
  ],
  [
    "a step that keeps the reused object",
    "a restored machine behaves like the original",
    planted((machine) => {
      const kept: { revision: number }[] = [];
      machine.apply = (_command, at) => {
        kept.push(at);
        return kept.length > 5 && kept[0]!.revision > 0;
      };
    }),
  ],
  [
    "a command that keeps the bytes it came from",
    "a decoded command encodes to the same bytes, and does not share memory with its source",
    planted(() => {}, {
      codecs: {
        ...alarms.codecs,
        command: {
          encode: alarms.codecs.command.encode,
          decode: (bytes) => {
            const [text, afterMs] = alarms.codecs.command.decode(bytes);
            return {
              0: text,
              get 1() {
                return afterMs + (bytes[0] === 0xff ? 1 : 0);
              },
              length: 2,
              [Symbol.iterator]: () => [text, afterMs + (bytes[0] === 0xff ? 1 : 0)].values(),
            } as unknown as AlarmShape["command"];
          },
        },
      },
    }),
  ],
  [
    "a watcher that wakes nobody",
    "watching changes nothing, wakes before there is something to pull, and sends the same events on every replica",
    planted((machine) => {
      machine.watch = () => {
        let told = 0;
        return {
          pull: () => machine.rung.slice(told, (told = machine.rung.length)).map((rung) => (rung as [string])[0]),
          close: () => {},
        };
      };
    }),
  ],
];

for (const [what, caughtBy, definition] of wrong) {
  test(`${what} is found`, () => {
    assert.ok(failures(definition).includes(caughtBy), `"${caughtBy}" let it pass`);
  });
}

test("a due time that is no number, or that has no advance, is named", () => {
  for (const [harm, message] of [
    [{ dueMs: () => NaN }, /dueMs is not a number/],
    [{ advance: undefined }, /has a dueMs, but no advance/],
  ]) {
    const checks = machineSuite(
      planted((machine) => Object.assign(machine, harm)),
      { command: () => ["text", 5], runs: 1, steps: 5 },
    );
    assert.throws(checks.find(({ name }) => name.includes("advance changes")).run, message);
  }
});

test("a machine without any state passes, in as many runs and steps as the options say", () => {
  let commands = 0;
  const machine = { apply: () => true, image: () => recordImage([].values()) };
  const definition = { ...alarms, create: () => machine, restore: () => ({ push() {}, end: () => machine }) };
  const checks = machineSuite(definition, { command: () => (commands++, ["text", 5]), runs: 2, steps: 3 });
  for (const { run } of checks) run();
  assert.equal(commands, checks.length * 6);
});

test("the suite releases every image, closes every watch, and ends a session before it tells the machine", () => {
  const open = new Set<object>();
  const tracked = (resource, method: string) => {
    const own = { ...resource, [method]: () => open.delete(own) };
    open.add(own);
    return own;
  };
  const create = (context) => ({
    apply: () => true,
    image: () => tracked({ next: () => null }, "release"),
    watch: () => tracked({ pull: () => [] }, "close"),
    sessionEnded: (session: number) => assert.equal(context.sessionLives(session), false),
  });
  const definition = { ...alarms, create, restore: (context) => ({ push() {}, end: () => create(context) }) };
  for (const { run } of machineSuite(definition, { command: () => ["text", 5], watch: () => null, runs: 1, steps: 3 }))
    run();
  assert.equal(open.size, 0);
});

test("a timer that is due at once may fire at once, but must fire", () => {
  const check = (harm) => {
    const checks = machineSuite(planted(harm), { command: () => ["text", 0], runs: 1, steps: 8 });
    checks.find(({ name }) => name.includes("advance changes")).run();
  };
  check(() => undefined);
  assert.throws(() => check((machine) => (machine.advance = () => undefined)), /changed nothing/);
});
