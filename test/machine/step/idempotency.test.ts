import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { decodeCbor, encodeCbor, encodeTuple } from "@quorate/base";
import { keyed } from "@quorate/keyed";
import {
  checksumOf,
  DELETE_STATE,
  fromReducer,
  idempotentAddress,
  raiseRevision,
  refuse,
  splitImage,
} from "@quorate/machine";
import { POSITIONS } from "@quorate/ranges";
import { refuseForNow } from "../../../packages/machine/src/contract/refuse.ts";
import { Group, reserveSlice, sliceOf } from "../keyed-group.ts";
import { imageBytes, restored } from "../log-of-machines.ts";

const HOUR_MS = 3_600_000;
const ROOM = "ann";

/** A number changes the balance. Version 2 counts in cents, and takes no 13. */
function defineBank(version: number) {
  return fromReducer({
    name: "bank",
    version,
    versionMin: 1,
    versionFor: () => 1,
    initial: 0,
    upgrade: (balance) => balance * 100,
    checkCommand(command) {
      if (version === 2 && command === 13) throw new TypeError("no 13");
      return command;
    },
    apply(balance, command) {
      if (typeof command === "object") return [balance, "x".repeat(command.resultBytes)];
      if (command === "delete") return [DELETE_STATE, "deleted"];
      if (balance === 0 && command === "boom") throw new Error("boom");
      if (balance === 0 && command === "wait") refuseForNow("later");
      if (typeof command === "string") return [balance, command];
      return balance + command < 0 ? refuse("too little money") : [balance + command, balance + command];
    },
  });
}

class Bank extends Group {
  readonly #isKeyed: boolean;

  constructor(isKeyed: boolean, setup = {}, version = 1) {
    super({ machines: [isKeyed ? keyed(defineBank(version)) : defineBank(version)], ...setup });
    this.#isKeyed = isKeyed;
  }

  encode(key: string, command: unknown, room = ROOM): Uint8Array {
    const bytes = encodeCbor(this.#isKeyed ? [room, command] : command);
    return encodeTuple([key, checksumOf(bytes), bytes]);
  }

  /** Returns the result, or the code and the words of the error. Each call comes from a new session. */
  pay(key: string, command: unknown, room = ROOM): unknown {
    const { error, bytes } = this.send(
      idempotentAddress("bank"),
      this.encode(key, command, room),
      this.log.open(1_000),
    );
    return error === "" ? decodeCbor(bytes) : `${error}: ${Buffer.from(bytes).toString()}`;
  }

  get balance(): number {
    return this.#isKeyed ? this.state(ROOM, "bank") : this.ask(null, 0, "bank");
  }
}

for (const isKeyed of [false, true]) {
  describe(`the idempotency key of a call to a ${isKeyed ? "keyed" : "plain"} machine`, () => {
    test("returns the first result, also after a restart, and is refused with another command", () => {
      const bank = new Bank(isKeyed);
      assert.deepEqual([bank.pay("a", 5), bank.pay("b", 5), bank.pay("a", 5)], [5, 10, 5]);
      const image = bank.image();
      bank.restart();
      assert.deepEqual(bank.image(), image);
      assert.match(bank.pay("a", 6), /^REFUSED: .*another command/u);
      assert.deepEqual([bank.pay("a", 5), bank.balance], [5, 10]);
    });

    test("repeats a refusal and a fault, although the command would now succeed", () => {
      const bank = new Bank(isKeyed);
      const outcomes = () => [bank.pay("a", -5), bank.pay("b", "boom")];
      const first = outcomes();
      assert.deepEqual(first, ["REFUSED: too little money", "MACHINE_FAULT: the machine failed at the command"]);
      bank.pay("c", 20);
      assert.deepEqual([outcomes(), bank.balance, bank.faults.length], [first, 20, 1]);
    });

    test("stays unused if the log turns the command away", () => {
      const bank = new Bank(isKeyed, {}, 2);
      assert.equal(bank.pay("a", "wait"), "REFUSED: later");
      assert.match(bank.pay("b", 13), /^BAD_COMMAND/u);
      assert.deepEqual([bank.pay("b", 1), bank.pay("a", "wait")], [1, "wait"]);
    });

    test("lasts 24 hours, and then leaves nothing behind", () => {
      const bank = new Bank(isKeyed);
      for (let hour = 0; hour < 50; hour++) {
        assert.equal(bank.pay(`key ${hour}`, 0), hour);
        if (hour >= 23) assert.match(bank.pay(`key ${hour - 23}`, 1), /^REFUSED/u);
        assert.equal(bank.pay(`key ${hour - 24}`, 1), hour + 1);
        bank.restart();
        bank.log.pass(HOUR_MS);
      }
      bank.log.pass(23 * HOUR_MS);
      assert.equal(bank.composite.dueMs(), Infinity);
      assert.doesNotMatch(Buffer.from(bank.image()).toString("latin1"), /key \d|quorate\.results/u);
    });

    test("outlasts an upgrade after which the command is invalid", () => {
      const bank = new Bank(isKeyed);
      bank.pay("a", 13);
      bank.log.composite = restored(new Bank(isKeyed, {}, 2).composite, bank.image());
      bank.activate({ bank: 2 });
      assert.deepEqual([bank.pay("a", 13), bank.balance], [13, 1_300]);
    });

    test("outlasts a failover and the restore of a backup", () => {
      const bank = new Bank(isKeyed);
      bank.pay("a", 5);
      bank.failOver(1, { isLossy: false });
      bank.log.composite = restored(bank.composite, Buffer.concat(raiseRevision([bank.image()], 1e12)));
      assert.deepEqual([bank.pay("a", 5), bank.balance], [5, 5]);
      assert.equal(splitImage(bank.composite.image()).tables.length, isKeyed ? 3 : 0);
    });

    test("is not in a snapshot that began before its call", () => {
      const bank = new Bank(isKeyed);
      bank.pay("a", 5);
      const [before, open] = [bank.image(), bank.composite.image()];
      bank.pay("b", 5);
      assert.deepEqual(imageBytes(open), before);
    });

    test("needs memory, unless it is known", () => {
      const bank = new Bank(isKeyed);
      bank.pay("a", 5);
      const needsMemory = (key: string) =>
        bank.composite.needsMemory({ session: bank.session, number: 99 }, "bank@1k", bank.encode(key, 5));
      assert.deepEqual([needsMemory("a"), needsMemory("b")], [false, true]);
    });

    test("is refused in the words of the last release until the log takes keys", () => {
      const bank = new Bank(isKeyed, { versions: { session: 10, bank: 1 } });
      const words = 'the command needs version Infinity of machine "bank", and version 1 is in force';
      assert.equal(bank.pay("a", 5), `NOT_ACTIVE: ${words}`);
      bank.activate({ session: 11 });
      assert.equal(bank.pay("a", 5), 5);
    });

    test("must be there if the address says so, and does not lift the need for a version", () => {
      const bank = new Bank(isKeyed);
      for (const bytes of [encodeCbor(5), encodeCbor([ROOM, 5]), bank.encode("", 5), bank.encode("k".repeat(201), 5)])
        assert.equal(bank.send("bank@1k", bytes).error, "BAD_COMMAND");
      assert.equal(bank.send("bank@2k", bank.encode("a", 5)).error, "NOT_ACTIVE");
      assert.equal(bank.balance, 0);
    });
  });
}

describe("the idempotency keys of a room", () => {
  test("are its own, and outlast its deletion", () => {
    const bank = new Bank(true);
    assert.deepEqual([bank.pay("a", 5), bank.pay("a", 7, "bob"), bank.pay("b", "delete")], [5, 7, "deleted"]);
    assert.deepEqual([bank.pay("a", 5), bank.balance], [5, 0]);
  });

  test("move with it, and keep their remaining time in a group of another age", () => {
    const source = new Bank(true);
    const target = new Bank(true, { group: 3 });
    for (const [bank, hours] of [
      [source, 0.5],
      [target, 0.9],
    ] as const)
      bank.log.pass(hours * HOUR_MS);
    source.pay("a", -5);
    source.pay("b", 9);
    source.move(sliceOf(ROOM, "bank"), target);
    assert.match(source.pay("b", 9), /^WRONG_GROUP/u);
    target.log.pass(23.9 * HOUR_MS);
    assert.deepEqual([target.pay("a", -5), target.pay("b", 9)], ["REFUSED: too little money", 9]);
    target.log.pass(0.2 * HOUR_MS);
    assert.equal(target.pay("b", 9), 18);
  });

  test("pin it to its group while they are too large for a move", () => {
    const bank = new Bank(true);
    const large = { resultBytes: 3 << 20 };
    for (let count = 0; count < 12; count++) bank.pay(`key ${count}`, large);
    assert.match(bank.pay("key 11", 1), /another command/u);
    const reserve = reserveSlice("move", sliceOf(ROOM, "bank"), { endsSessions: false });
    assert.equal(bank.outcome(reserve), "pinned");
  });

  test("are hidden from lists, conversions and counts", () => {
    const bank = new Bank(true, { versions: { session: 11, bank: 1 } }, 2);
    const rooms = ["\0", "\0quorate.results", "\0quorate.results0", ROOM];
    for (const room of rooms) bank.pay("a", 5, room);
    bank.activate({ bank: 2 });
    const page = { kind: "page", positions: [[0, POSITIONS]], prefix: "", after: "", limit: 99, content: "states" };
    assert.deepEqual(bank.ask(page, 0, "bank"), {
      kind: "page",
      keys: rooms,
      values: [500, 500, 500, 500],
      next: null,
    });
    const { keys, counts } = bank.ask({ kind: "outdated", after: "", limit: 99 }, 0, "bank");
    assert.deepEqual([keys, counts], [rooms, [[1, 4]]]);
    const ranking = bank.ask({ kind: "ranking", after: "", afterRevision: 0 }, 0, "bank");
    assert.deepEqual([ranking.rooms, ranking.largest.length], [4, 4]);
    assert.match(bank.pay("a", 5, "\0quorate.results/a"), /^REFUSED: .*reserved/u);
  });

  test("do not apply to the commands of operators", () => {
    const edit = { replaceRoom: ROOM, record: null, overwrites: true };
    assert.match(new Bank(true).pay("a", edit, ""), /^BAD_COMMAND: .*takes no idempotencyKey/u);
  });
});
