/** For a long run: `QUORATE_PROGRAMS=2000 QUORATE_SEED=7 npm test -- test/etcd/differential.slow.test.ts` */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { IS_ABRIDGED } from "../abridged.ts";
import { lacks } from "../deploy/files.ts";
import { programs, runProgram, watches } from "./programs.ts";
import { Testbed } from "./servers.ts";

const { QUORATE_PROGRAMS = IS_ABRIDGED ? "15" : "40" } = process.env;

test(
  "random programs get the responses, errors and events of etcd",
  { skip: lacks("etcd", "--version") },
  async (context) => {
    const bed = new Testbed(context);
    const [etcd, { urls }] = await Promise.all([bed.startEtcd(), bed.startNodes({ count: 1 })]);
    const clients = [bed.connect(urls[0]!), bed.connect(etcd)];
    let number = 0;
    const property = fc.property(programs, watches, async (program, watch) => {
      number += 1;
      const [own, expected] = await Promise.all(clients.map((client) => runProgram(client, number, program, watch)));
      for (const [index, outcome] of own!.entries())
        assert.deepEqual({ index, outcome }, { index, outcome: expected![index] });
    });
    await fc.assert(property, {
      numRuns: Number(QUORATE_PROGRAMS),
      plugins: [fc.defaultReporter({ includeErrorInReport: true })],
    });
  },
);
