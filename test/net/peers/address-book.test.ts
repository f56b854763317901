import assert from "node:assert/strict";
import { test } from "node:test";
import { AddressBook } from "../../../packages/net/src/peers/address-book.ts";

const at = (port: number): string => `ws://127.0.0.1:${port}`;

function book(node: number, own: number, saved: AddressBook | null = null): AddressBook {
  const configured = new Map([1, 2, 3].map((other) => [other, other === node ? at(own) : at(other)]));
  return new AddressBook({ node, configured, saved: saved?.listConfirmed() ?? [] });
}

test("a node that moved is known by its new address, whoever tells of it, in whatever order", () => {
  const before = book(2, 2);
  const moved = book(2, 20, before);
  const again = book(2, 200, moved);
  const other = book(1, 1);
  assert.deepEqual(other.merge(again.listConfirmed()), [2]);
  assert.deepEqual(other.merge(before.listConfirmed()), []);
  assert.deepEqual(other.merge(moved.listConfirmed()), []);
  assert.equal(other.endpoints.get(2), at(200));
  const third = book(3, 3);
  third.merge(other.listConfirmed());
  assert.equal(third.endpoints.get(2), at(200));
  assert.deepEqual(third.listCandidates(2), [at(200), at(2)]);
});

test("what a node learned counts after its restart, although it is started with the old addresses", () => {
  const other = book(1, 1);
  other.merge(book(2, 20, book(2, 2)).listConfirmed());
  assert.equal(book(1, 1, other).endpoints.get(2), at(20));
});

test("a node that lost its disk and moved is found as soon as it hears what was said about it", () => {
  const peer = book(1, 1);
  peer.merge(book(2, 200, book(2, 20, book(2, 2))).listConfirmed());
  const fresh = book(2, 7);
  assert.deepEqual(peer.merge(fresh.listConfirmed()), []);
  assert.deepEqual(fresh.merge(peer.listConfirmed()), [1, 2]);
  assert.equal(fresh.endpoints.get(2), at(7));
  assert.deepEqual(peer.merge(fresh.listConfirmed()), [2]);
  assert.equal(peer.endpoints.get(2), at(7));
});

test("an endpoint that cannot be one is never taken over", () => {
  const peer = book(1, 1);
  for (const endpoint of ["", "http://a:1", "ws://a", "ws://a:99999", "ws://a:1/x"]) {
    assert.deepEqual(peer.merge([{ node: 2, version: 9, endpoint }]), []);
  }
});

test("only a higher version replaces another node's address, and only a contradiction raises the own one", () => {
  for (const [node, version, port, expected] of [
    [2, 4, 20, null],
    [2, 5, 20, null],
    [2, 5, 21, null],
    [2, 6, 20, "6 20"],
    [2, 6, 21, "6 21"],
    [9, 1, 90, "1 90"],
    [1, 4, 11, null],
    [1, 5, 10, null],
    [1, 5, 11, "6 10"],
    [1, 7, 11, "8 10"],
    [1, 7, 10, "7 10"],
  ]) {
    const saved = [1, 2].map((each) => ({ node: each, version: 5, endpoint: at(10 * each) }));
    const addresses = new AddressBook({ node: 1, configured: new Map([[1, at(10)]]), saved });
    const changed = addresses.merge([{ node, version, endpoint: at(port) }]);
    const now = addresses.listConfirmed().find((each) => each.node === node);
    const described = `${now.version} ${now.endpoint.split(":").at(-1)}`;
    assert.deepEqual([changed, described], expected === null ? [[], `5 ${10 * node}`] : [[node], expected]);
  }
});

test("a node without a configured address of its own keeps the saved one, or adopts what others say", () => {
  const own = { node: 1, version: 3, endpoint: at(65_535) };
  for (const saved of [[own], []]) {
    const addresses = new AddressBook({ node: 1, configured: new Map(), saved });
    if (saved.length === 0) addresses.merge([own, { node: 2, version: 1, endpoint: at(65_536) }]);
    assert.deepEqual([addresses.listConfirmed(), addresses.listCandidates(1)], [[own], [own.endpoint]]);
  }
});
