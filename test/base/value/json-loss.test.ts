import assert from "node:assert/strict";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { findJsonLoss } from "@quorate/base";

class Mail {
  to = "ann";
  get domain() {
    return this.to.toUpperCase();
  }
  send() {}
}
class Reminder extends Mail {
  about = new Mail();
  bound = () => this.to;
}
class Money {
  #cents = 5;
  currency = "EUR";
  get cents() {
    return this.#cents;
  }
}
class Price extends Money {
  toJSON() {
    return { cents: this.cents };
  }
}
class Tagged {
  to = "ann";
  get [Symbol.toStringTag]() {
    return "Tagged";
  }
}
function OldMail() {
  this.to = "ann";
}
OldMail.prototype = { priority: 1, send() {} };

test("a job is accepted if all its data arrives", () => {
  const cases = [
    { job: new Mail(), json: '{"to":"ann"}' },
    { job: [new Reminder()], json: '[{"to":"ann","about":{"to":"ann"}}]' },
    { job: new (class Ping {})(), json: "{}" },
    { job: new Price(), json: '{"cents":5}' },
    { job: new Tagged(), json: '{"to":"ann"}' },
    { job: new OldMail(), json: '{"to":"ann"}' },
    { job: runInNewContext("new (class { to = [1] })()"), json: '{"to":[1]}' },
    { job: class List extends Array {}.of(1), json: "[1]" },
    { job: Object.assign(Object.create(null), { absent: undefined, format() {} }), json: "{}" },
    { job: Object.assign([undefined], { 2: new Date(0) }), json: '[null,null,"1970-01-01T00:00:00.000Z"]' },
    { job: [Object(1), Object("a"), Object(false)], json: '[1,"a",false]' },
    {
      job: [Buffer.from("a"), Int8Array.of(-1), new Uint8Array()],
      json: '[{"type":"Buffer","data":[97]},{"0":-1},{}]',
    },
  ];
  for (const { job, json } of cases) assert.deepEqual([findJsonLoss(job), JSON.stringify(job)], ["", json]);
});

test("a job is refused if data would be lost, also inside of an instance", () => {
  const cases = [
    { value: new Map([[1, 2]]), is: "an instance of Map" },
    { value: Object.assign(new (class Tags extends Set {})([1]), { name: "a" }), is: "an instance of Tags" },
    { value: runInNewContext("new Set([1])"), is: "an instance of Set" },
    { value: Object.assign(new TypeError("lost"), { code: 1 }), is: "an instance of TypeError" },
    { value: /a/u, is: "an instance of RegExp" },
    { value: new ArrayBuffer(1), is: "an instance of ArrayBuffer" },
    { value: new DataView(new ArrayBuffer(1)), is: "an instance of DataView" },
    { value: Promise.resolve(1), is: "an instance of Promise" },
    { value: new URLSearchParams("a=1"), is: "an instance of URLSearchParams" },
    { value: new Money(), is: 'an instance of Money whose "cents" is private' },
    { value: new (class Fee extends Money {})(), is: 'an instance of Fee whose "cents" is private' },
    { value: Object.create({ to: "ann" }), is: 'an object that inherits "to"' },
    { value: /a/u.exec("a"), is: "an array with named fields" },
    { value: new Date(NaN), is: "an invalid Date" },
    { value: Object(NaN), is: "NaN" },
    { value: 1n, is: "a bigint" },
    { value: Symbol("a"), is: "a symbol" },
  ];
  for (const { value, is } of cases)
    assert.equal(findJsonLoss(Object.assign(new Mail(), { value })).split(", which")[0], `job["value"] is ${is}`);
  assert.match(findJsonLoss(Float64Array.of(Infinity)), /^job\["0"\] is Infinity/u);
  assert.match(findJsonLoss(undefined), /^job is undefined/u);
  assert.match(findJsonLoss(Mail), /^job is a function/u);
});

test("no getter of a class sees the job, so none can change it or fail the check", () => {
  class Scores {
    all = [3, 1];
    get lowest() {
      return this.all.reverse()[0];
    }
    get isLate() {
      throw new TypeError("a room has no clock");
    }
  }
  const job = new Scores();
  assert.deepEqual([findJsonLoss(job), job.all], ["", [3, 1]]);
});
