import assert from "node:assert/strict";
import { it } from "node:test";
import { encodeCbor } from "@quorate/base";
import { MemoryCluster } from "../memory-cluster.ts";

it("A client that releases results before it has received them is still limited to 1,024 of them.", () => {
  const cluster = new MemoryCluster({ nodes: 1 });
  cluster.startAll();
  cluster.awaitLeader();
  const { session } = cluster.client().open();
  const { replica } = cluster.node(1);
  const codes: string[] = [];
  const command = encodeCbor(["append", "w"]);
  for (let number = 1; number <= 1_100; number++) {
    replica!.submit({ session, number }, number - 1, "words", command, (error) => codes.push(error?.code ?? ""));
  }
  cluster.time.until("all calls have a reply", () => codes.length === 1_100);
  assert.equal(codes.filter((code) => code === "").length, 1_024);
  assert.equal(codes.filter((code) => code === "OVERLOADED").length, 1_100 - 1_024);
});
