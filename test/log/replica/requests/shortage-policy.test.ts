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

for (const { resource, shortage, admitted } of [
  { resource: "disk", shortage: "within-margin", admitted: ["delete", "lock", "claim"] },
  { resource: "disk", shortage: "end-of-margin", admitted: ["delete", "lock"] },
  { resource: "disk", shortage: "beyond-margin", admitted: ["delete"] },
  { resource: "memory", shortage: "within-margin", admitted: ["delete", "overwrite", "lock", "claim"] },
  { resource: "memory", shortage: "beyond-margin", admitted: ["delete", "overwrite", "lock"] },
] as const)
  test(`full ${resource}, ${shortage}, admits ${admitted.join(", ")}`, () => {
    const names = Object.keys(COMMANDS).filter((name) => admits(resource, shortage, COMMANDS[name]));
    assert.deepEqual(names, admitted);
  });
