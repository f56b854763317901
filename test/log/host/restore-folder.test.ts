import assert from "node:assert/strict";
import { test } from "node:test";
import {
  beginRestore,
  type Identity,
  initialMembers,
  loadIdentity,
  type RestoredFolder,
  restoredHead,
} from "@quorate/log";
import { compose } from "@quorate/machine";
import { ballotOf } from "@quorate/paxos";
import { replaceFile } from "../../../packages/log/src/disk/whole-file.ts";
import { words } from "../memory-cluster.ts";
import { head } from "../store/images.ts";
import { Turns } from "../turns.ts";
import { breakDisk, diskOf, mendDisk } from "./fakes.ts";

const identity: Identity = { cluster: "c", node: 1, incarnation: 7, state: "formed", members: [] };

function createFolder(...files: string[]) {
  const turns = new Turns();
  const disk = diskOf(turns);
  for (const name of files) turns.finish((done) => replaceFile(disk, name, Uint8Array.of(1), done));
  const begin = () => turns.finish<RestoredFolder>((done) => beginRestore({ disk, identity, chunkBytes: 1_000 }, done));
  return { turns, disk, begin };
}

test("a folder is claimed until its identity completes it, and is then never restored over", () => {
  const { turns, disk, begin } = createFolder("LOCK_1");
  const folder = begin();
  turns.finish((done) => folder.write(head(5), compose([words]).image(), done));
  assert.throws(begin, { code: "FOLDER_IN_USE" });
  assert.ok(!disk.paths().includes("identity"));
  turns.finish((done) => folder.finish(done));
  loadIdentity(disk, (_error, loaded) => assert.deepEqual(loaded.identity, identity));
  turns.run();
  assert.throws(begin, { code: "BAD_OPTION" });
});

test("a folder is released if the restore fails or is cancelled", () => {
  const { disk, begin } = createFolder();
  breakDisk(disk, "list");
  assert.throws(begin, { code: "LOG_FAILED" });
  mendDisk(disk);
  begin().cancel();
  assert.doesNotThrow(begin);
});

test("a restored group uses only ballots above those of its snapshot", () => {
  const members = initialMembers([1]);
  const old = head(5);
  const { membership, orderState, revision } = restoredHead(old, members, 99);
  assert.deepEqual(
    [membership, orderState.tookEffect, revision],
    [{ members, slot: 5, floor: ballotOf(3, 1) }, false, 99],
  );
  const withHighFloor = { ...old, membership: { ...old.membership, floor: ballotOf(8, 3) } };
  assert.equal(restoredHead(withHighFloor, members, 99).membership.floor, ballotOf(9, 1));
});
