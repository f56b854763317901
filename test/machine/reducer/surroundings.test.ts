import assert from "node:assert/strict";
import nodeCrypto from "node:crypto";
import { uptime } from "node:os";
import { test } from "node:test";
import { cbor, decodeWithMaps, encodeWithMaps, keepDateGuarded, prepareForMachines, runUniformly } from "@quorate/base";
import { fromReducer, recordImage, recordRestore } from "@quorate/machine";
import { guardSources } from "@quorate/server/guard-sources";
import { restored } from "../log-of-machines.ts";
import { KINDS, OneReducer } from "../one-reducer.ts";

guardSources();
process.env["TZ"] = "Europe/Berlin";

const DATE_MS = 1_800_000_000_000;
const reducerOf = (fields) =>
  fromReducer({ name: "m", version: 1, initial: 1, apply: (state) => [state, null], ...fields });

function inZone<T>(zone: string, work: () => T): T {
  process.env["TZ"] = zone;
  try {
    return work();
  } finally {
    process.env["TZ"] = "Europe/Berlin";
  }
}

const { format } = new Intl.DateTimeFormat("en", { hour: "numeric", hourCycle: "h23" });
const readHours = () => [
  new Date(0).getHours(),
  0 - new Date(1970, 0, 1).getTime() / 3_600_000,
  0 - Date.parse("1970-01-01T00:00") / 3_600_000,
  Number(format(0)),
  Number(new Date(0).toLocaleTimeString("en", { hour: "numeric", hourCycle: "h23" })),
  Temporal.Instant.fromEpochMilliseconds(0).toZonedDateTimeISO(Temporal.Now.timeZoneId()).hour,
];
const [IN_UTC, IN_BERLIN] = [Array(6).fill(0), Array(6).fill(1)];

/** A hand-written machine, whose `apply` gets the state to change. Its query returns that state and the hours. */
function handWritten(apply: (state: { value: unknown }) => unknown) {
  const any = cbor((value) => value);
  class Machine {
    #state = { value: 1 as unknown };
    #before: unknown;
    restoredIn: unknown = null;
    apply() {
      this.#before = this.#state.value;
      return apply(this.#state);
    }
    undo() {
      this.#state.value = this.#before;
    }
    query() {
      return { value: this.#state.value, hours: readHours(), restoredIn: this.restoredIn };
    }
    image() {
      return recordImage([encodeWithMaps(this.#state.value)].values());
    }
    load(bytes: Uint8Array) {
      this.#state.value = decodeWithMaps(bytes);
      this.restoredIn = readHours();
    }
  }
  const restore = (machine = new Machine()) =>
    recordRestore(
      (bytes) => machine.load(bytes),
      () => machine,
    );
  const codecs = { command: any, result: any, query: any, answer: any, watch: any, event: any };
  return { name: "m", version: 1, codecs, create: () => new Machine(), restore: () => restore() };
}

for (const [kind, setup] of KINDS) {
  test(`${kind}: checks, steps and queries get UTC from log version 12 on, and all other code keeps its zone`, () => {
    const apply = (state, checked) => [state, [checked, readHours()]];
    const reducer = reducerOf({ checkCommand: readHours, apply, query: readHours });
    const one = new OneReducer(reducer, { ...setup, logVersion: 11 });
    assert.deepEqual([one.call(null), one.read()], [[IN_BERLIN, IN_BERLIN], IN_BERLIN]);
    one.activate("session", 12);
    assert.deepEqual([one.call(null), one.read()], [[IN_UTC, IN_UTC], IN_UTC]);
    assert.deepEqual(readHours(), IN_BERLIN);
  });
}

test("each local method of Date does in a step what it does in a process in UTC", () => {
  prepareForMachines();
  const names = Object.getOwnPropertyNames(Date.prototype).filter((name) =>
    /^(?:[gs]et|to(?!ISO|Temporal))/u.test(name),
  );
  // The last one is in the hour that Berlin skips.
  const times = [NaN, 0, -1e14, 8e15, -62e12, Date.UTC(2027, 2, 28, 2, 30)];
  const callAll = () =>
    names.flatMap((name) =>
      times.flatMap((ms) =>
        (name.startsWith("set") ? [[], [2], [30, 1], ["99.5"]] : [[]]).map((values) => [
          name,
          new Date(ms)[name](...values),
        ]),
      ),
    );
  assert.deepEqual(runUniformly(callAll), inZone("UTC", callAll));
});

test("a step reads any text as a date as a process in UTC does", () => {
  prepareForMachines();
  const days = [
    "2027-03-28",
    "2027-03",
    "0001-01-01",
    "+002027-03-28",
    "28 Mar 2027",
    "3/28/2027",
    "28-Mar-2027",
    "Sun, March 28, 2027",
  ];
  const times = ["", "02:30", "2:30:15", "02:30:15.123", "2:30 PM", "24:00"];
  const zones = ["", "Z", "UTC", "GMT+0100", "+01:00", "-0500", "-5", "est", "(CET)", "(a (GMT) b", "GMT-2 (x)", "CET"];
  const endings = times.flatMap((time) => zones.flatMap((zone) => [time + zone, `${time} ${zone}`]));
  const texts = days.flatMap((day) =>
    endings.flatMap((ending) => [`${ending} ${day}`, ...[" ", "", "T", "t", ", "].map((gap) => day + gap + ending)]),
  );
  const parseAll = () => texts.map((text) => [Date.parse(text), +new Date(text), +new Date([text] as never)].join());
  const [actual, expected] = [runUniformly(parseAll), inZone("UTC", parseAll)];
  assert.deepEqual(
    texts.filter((_text, index) => actual[index] !== expected[index]),
    [],
  );
});

test("the further clocks of Node show the time of the entry", () => {
  const apply = (state, _command, { logTimeMs }) => {
    const { timeOrigin } = performance.toJSON();
    const dates = [performance.timeOrigin + performance.now(), timeOrigin + logTimeMs];
    const times = [performance.mark("a").startTime, performance.measure("b").duration, uptime() * 1e3];
    const spans = [
      performance.measure("c", "a").duration,
      process.cpuUsage().user,
      performance.eventLoopUtilization().active,
    ];
    return [state, [dates, [...times.map((ms) => ms - logTimeMs), ...spans]]];
  };
  const one = new OneReducer(reducerOf({ apply }));
  one.log.readDateMs = () => DATE_MS;
  one.pass(2_000);
  assert.deepEqual(one.call(null), [[DATE_MS, DATE_MS], Array(6).fill(0)]);
});

test("functions of node:crypto fail a command only if they are random, and only from log version 12 on", () => {
  const data = Buffer.from("ticket");
  const ec = nodeCrypto.generateKeyPairSync("ec", { namedCurve: "prime256v1" }).privateKey;
  const rsa = nodeCrypto.generateKeyPairSync("rsa", { modulusLength: 1024 }).privateKey;
  const ed = nodeCrypto.generateKeyPairSync("ed25519").privateKey;
  const kem = nodeCrypto.generateKeyPairSync("x25519").publicKey;
  const padding = nodeCrypto.constants.RSA_PKCS1_PSS_PADDING;
  const random = {
    pseudoRandomBytes: () => nodeCrypto.pseudoRandomBytes(4),
    ECDSA: () => nodeCrypto.sign("sha256", data, ec),
    "ECDSA with PEM": () =>
      nodeCrypto
        .createSign("sha256")
        .update(data)
        .sign(ec.export({ type: "pkcs8", format: "pem" })),
    PSS: () => nodeCrypto.sign("sha256", data, { key: rsa, padding }),
    OAEP: () => nodeCrypto.publicEncrypt(rsa, data),
    encapsulate: () => nodeCrypto.encapsulate(kem).sharedKey,
    ECDH: () => nodeCrypto.createECDH("prime256v1").generateKeys(),
    "Diffie-Hellman": () => nodeCrypto.getDiffieHellman("modp2").generateKeys(),
  };
  const deterministic = {
    EdDSA: () => nodeCrypto.sign(null, data, ed),
    RSA: () => nodeCrypto.sign("sha256", data, { key: rsa }),
    "PSS without a salt": () => nodeCrypto.sign("sha256", data, { key: rsa, padding, saltLength: 0 }),
  };
  const reducer = reducerOf({ apply: (state, name) => [state, { ...random, ...deterministic }[name]().toHex()] });
  const [old, one] = [new OneReducer(reducer, { logVersion: 11 }), new OneReducer(reducer)];
  for (const name of Object.keys(random)) {
    assert.match(one.call(name) as string, /^MACHINE_FAULT: .*"apply" used crypto\./, name);
    assert.match(old.call(name) as string, /^[\da-f]+$/, name);
  }
  for (const [name, sign] of Object.entries(deterministic)) assert.equal(one.call(name), sign().toHex(), name);
});

test("a random value never reaches the state of a hand-written machine, even if it catches the error", () => {
  const assign = (state) => (state.value = crypto.randomUUID());
  const hide = (state) => {
    try {
      assign(state);
    } catch {
      state.value = "none";
    }
  };
  for (const apply of [assign, hide]) {
    const one = new OneReducer(handWritten(apply));
    assert.match(one.call(null) as string, /^MACHINE_FAULT: .*"apply" used crypto\.randomUUID/);
    assert.equal(one.read().value, 1);
  }
  assert.match(new OneReducer(handWritten(assign), { logVersion: 11 }).call(null) as string, /^[\da-f-]{36}$/);
});

test("a hand-written machine gets the date of the entry, and UTC also in queries and restores", () => {
  const one = new OneReducer(handWritten(() => [Date.now(), readHours()]));
  assert.ok(one.log.composite.needsDates);
  one.log.readDateMs = () => DATE_MS;
  assert.deepEqual(one.call(null), [DATE_MS, IN_UTC]);
  one.log.composite = restored(one.log.composite);
  assert.deepEqual(one.read(), { value: 1, hours: IN_UTC, restoredIn: IN_UTC });
});

test("a node accepts the proof of an upgrade that used local time, whether it was made in its own zone or in UTC", () => {
  const fields = { version: 2, versionFor: () => 1, apply: () => [5, null], upgrade: readHours };
  for (const [logVersion, zone] of [
    [11, "Europe/Berlin"],
    [12, "Asia/Tokyo"],
  ] as const) {
    const one = new OneReducer(reducerOf({ ...fields, versionMin: 1 }), { isKeyed: true, logVersion });
    one.call(null);
    one.activate("m", 2);
    one.activate("session", 12);
    const restore = new OneReducer(reducerOf(fields), { isKeyed: true }).log.composite.restore();
    restore.push(one.image());
    assert.equal(inZone(zone, () => restore.end()).versions.get("m"), 2);
  }
});

test("after keepDateGuarded, a stored Date and a subclass are guarded, and a library can wrap Date.now", (t) => {
  const plain = Date;
  t.after(() => void (globalThis.Date = plain.prototype.constructor = plain));
  keepDateGuarded();
  const [Stored, storedNow] = [Date, Date.now];
  class Day extends Date {}
  t.mock.method(Date, "now", () => storedNow());
  const one = new OneReducer(reducerOf({ apply: () => [1, [+new Stored(), +new Day(), +new Day(1970, 0)]] }));
  one.log.readDateMs = () => DATE_MS;
  assert.deepEqual(one.call(null), [DATE_MS, DATE_MS, 0]);
  assert.deepEqual([+new Day(1970, 0), new Date().constructor], [-3_600_000, Stored]);
  assert.notEqual(+new Day(), DATE_MS);
});
