import assert from "node:assert/strict";
import { test } from "node:test";
import { admits } from "../../../../packages/log/src/replica/requests/shortage-policy.ts";

const COMMANDS = {
  delete: { freesSpace: () => true, needsMemory: () => false, coordinates: () => false },
  overwrite: { freesSpace: () => false, needsMemory: () => false, coordinates: () => false },
  lock: { freesSpace: () => false, needsMemory: () => false, coordinates: () => true },
  claim: { freesSpace: () => false, needsMemory: () => true, coordinates: () => true },
  insert: { freesSpace: () => false, needsMemory: () => true, coordinates: () => false },
};

for (const { resource, level, admitted } of [
  { resource: "disk", level: "full", admitted: ["delete", "lock", "claim"] },
  { resource: "disk", level: "strained", admitted: ["delete", "lock"] },
  { resource: "disk", level: "overdrawn", admitted: ["delete"] },
  { resource: "memory", level: "full", admitted: ["delete", "overwrite", "lock", "claim"] },
  { resource: "memory", level: "overdrawn", admitted: ["delete", "overwrite", "lock"] },
] as const)
  test(`full ${resource}, ${level}, admits ${admitted.join(", ")}`, () => {
    const names = Object.keys(COMMANDS).filter((name) => admits(resource, level, COMMANDS[name]));
    assert.deepEqual(names, admitted);
  });
