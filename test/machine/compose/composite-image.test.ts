import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor, encodeTuple, QuorateError } from "@quorate/base";
import { compose, type Composite, recordImage, SESSION_LIMITS } from "@quorate/machine";
import { alarms, changed, imageBytes, LogOfMachines, notes, repliesOf, restored } from "../log-of-machines.ts";
import { overflow } from "../keyed-group.ts";

/** A log with two sessions, unreleased results of every kind, and a pending alarm. */
function busyLog(composite: Composite = compose([notes, alarms])): LogOfMachines {
  const log = new LogOfMachines(composite);
  const [a, b] = [log.open(5000), log.open(7000)];
  for (const number of [4, 2, 9]) log.note(a, number, `note ${number}`);
  log.note(a, 3, "boom");
  log.settle(a, 11, 10);
  log.call(b, 1, "alarms", encodeCbor(["ring", 3000]));
  log.call(b, 2, "nobody", encodeCbor("x"));
  log.nowMs = 100.25;
  log.renew(b, 3, 1);
  return log;
}

function refused(code: string, message: RegExp): (error: unknown) => boolean {
  return (error) => error instanceof QuorateError && error.code === code && message.test(error.message);
}

test("the image is the same bytes, however it is cut", () => {
  const log = busyLog();
  const whole = imageBytes(log.composite.image(), 1 << 20);
  for (const bytesMax of [1, 7, 100]) assert.deepEqual(imageBytes(log.composite.image(), bytesMax), whole);
  for (const cut of [1, 13, whole.length]) {
    assert.deepEqual(imageBytes(restored(log.composite, whole, cut).image()), whole);
  }
});

test("equal states give equal bytes, however they were reached", () => {
  const forwards = new LogOfMachines(compose([notes, alarms]));
  const backwards = new LogOfMachines(compose([notes, alarms]));
  for (const [log, numbers] of [
    [forwards, [1, 2, 3, 4]],
    [backwards, [4, 3, 2, 1]],
  ] as const) {
    const session = log.open(5000);
    for (const number of numbers) log.settle(session, 10 + number, number);
  }
  // Both logs have marked the same numbers as never to be applied, in a different order. Once the
  // requests that did so are released, the states differ in their digests only.
  const sections = [forwards, backwards].map((log) => {
    log.renew(1, 100);
    return log;
  });
  const burnt = sections.map((log) => [1, 2, 3, 4].map((number) => log.note(1, number, "x").error));
  assert.deepEqual(burnt[0], burnt[1]);
  const images = sections.map((log) => {
    log.renew(1, 101, 100);
    (log.composite as { digest: number }).digest = 0;
    return imageBytes(log.composite.image());
  });
  assert.deepEqual(images[0], images[1]);
});

test("later steps do not change an image, whether it was begun or not", () => {
  const log = busyLog();
  const expected = imageBytes(log.composite.image());
  const [begun, waiting] = [log.composite.image(), log.composite.image()];
  const first = begun.next(64)!;
  log.note(1, 12, "later", 9);
  log.renew(2, 4);
  log.close(1, 13);
  log.open(100);
  log.pass(50_000);
  assert.deepEqual(Buffer.concat([first, imageBytes(begun)]), expected);
  assert.deepEqual(imageBytes(waiting), expected);
});

test("an image that is released early lets go of the machines' images, once", () => {
  let released = 0;
  const counted = changed(notes, (machine) => {
    const { image } = machine;
    machine.image = () => {
      const inner = image.call(machine);
      return {
        next: (bytesMax) => inner.next(bytesMax),
        release: () => {
          released++;
          inner.release();
        },
      };
    };
  });
  const { composite } = busyLog(compose([counted, alarms]));
  const image = composite.image();
  image.next(10);
  image.release();
  image.release();
  assert.equal(released, 1);
  assert.equal(image.next(10), null);
  imageBytes(composite.image());
  assert.equal(released, 2);
});

test("a restore replaces and merges nothing, and leaves the live composite alone", () => {
  const log = busyLog();
  const image = imageBytes(log.composite.image());
  log.note(1, 12, "only in the live one");
  const live = imageBytes(log.composite.image());
  const twin = restored(log.composite, image);
  assert.deepEqual(imageBytes(twin.image()), image);
  repliesOf(twin, log.batches[0]!);
  assert.deepEqual(imageBytes(log.composite.image()), live);
});

test("an image cut anywhere is refused", () => {
  const { composite } = busyLog();
  const image = imageBytes(composite.image());
  for (let length = 0; length < image.length; length++) {
    assert.throws(() => restored(composite, image.subarray(0, length)), refused("LOG_CORRUPT", /image/));
  }
});

test("an image with more behind its end, or another one behind it, is refused", () => {
  const { composite } = busyLog();
  const image = imageBytes(composite.image());
  assert.throws(
    () => restored(composite, Buffer.concat([image, image])),
    refused("LOG_CORRUPT", /follows its last machine/),
  );
});

test("a changed byte never makes this program fail in another way than by a refusal", () => {
  const { composite } = busyLog();
  const image = imageBytes(composite.image());
  let refusals = 0;
  for (let place = 0; place < image.length; place++) {
    const damaged = Buffer.from(image);
    damaged[place]! ^= 0x41;
    try {
      restored(composite, damaged);
    } catch (error) {
      assert.ok(error instanceof QuorateError, `byte ${place}: ${String(error)}`);
      refusals++;
    }
  }
  assert.ok(refusals > image.length / 2, "most of an image is structure; checksums of the rest are the snapshot's");
});

test("an image made under other limits of sessions is refused: they decide what the log does", () => {
  const { composite } = busyLog();
  const image = imageBytes(composite.image());
  const other = compose([notes, alarms], { limits: { resultsMax: 10 } });
  assert.throws(
    () => restored(other, image),
    refused(
      "BAD_OPTION",
      /started with resultsMax=10, but its log has resultsMax=1024\..*: start with resultsMax=1024\.$/,
    ),
  );
});

test("an image of a newer format is refused as such", () => {
  const { composite } = busyLog();
  const head = encodeCbor([5, "whatever", "comes"]);
  const length = Buffer.alloc(4);
  length.writeUInt32LE(head.length);
  assert.throws(
    () => restored(composite, Buffer.concat([length, head])),
    refused("LOG_NEWER", /format 5, this node knows formats up to 4/),
  );
});

/** Restores an image of the machine "session" alone, or of `machines`, from the tuples after its head. */
function restoreTuples(sessionCount: number, tuples: readonly unknown[], machines = [["session", 3]]): Composite {
  const head = [1, 9, 0, 0, Object.values(SESSION_LIMITS), sessionCount, machines];
  return restored(
    compose([notes]),
    imageBytes(recordImage([head, ...tuples].map((tuple) => encodeTuple(tuple)).values())),
  );
}

test("sessions and their results must be complete and in ascending order, and each machine there once", () => {
  const session = (id: number, results = 0, releasedTo = 0) => [id, id, 100, 0, 0, releasedTo, results];
  const result = (number: number) => [number, "", new Uint8Array(0), 1, 0];
  restoreTuples(2, [session(1, 2), result(1), result(2), session(2, 1), result(1)]);
  for (const [count, tuples, reason] of [
    [2, [session(1), session(1)], /sessions are out of order/],
    [1, [session(1, 2), result(1), result(1)], /settlements are out of order/],
    [1, [session(1, 1, 3), result(3)], /settlements are out of order/],
    [2, [session(1)], /incomplete/],
    [1, [session(1, 1)], /incomplete/],
  ])
    assert.throws(() => restoreTuples(count, tuples), refused("LOG_CORRUPT", reason));
  assert.throws(
    () =>
      restoreTuples(
        0,
        [],
        [
          ["session", 3],
          ["notes", 1],
          ["notes", 1],
        ],
      ),
    /machine "notes" twice/,
  );
});

test("what a machine throws at its image is its own fault, unless it is a refusal or a lack of stack", () => {
  const image = imageBytes(busyLog().composite.image());
  const foreign = { name: "QuorateError", code: "LOG_OLDER" };
  const throwing = (thrown: unknown) => () => {
    throw thrown;
  };
  for (const [end, code] of [
    [overflow, "OUT_OF_RESOURCES"],
    [throwing(Object.assign(new Error("of another copy"), foreign)), "LOG_OLDER"],
    [throwing(foreign), "MACHINE_FAULT"],
    [throwing(new Error("other")), "MACHINE_FAULT"],
  ])
    assert.throws(() => restored(compose([notes, { ...alarms, restore: () => ({ push() {}, end }) }]), image), {
      code,
    });
});

test("an empty chunk of a machine does not end its part of the image", () => {
  const halting = changed(alarms, (machine) => {
    const inner = machine.image.bind(machine);
    machine.image = () => {
      const [image, first] = [inner(), [new Uint8Array(0)]];
      return { next: (bytesMax) => first.pop() ?? image.next(bytesMax), release: () => image.release() };
    };
  });
  assert.deepEqual(
    imageBytes(busyLog(compose([notes, halting])).composite.image()),
    imageBytes(busyLog().composite.image()),
  );
});
