/** Says what ends the shortage of a node whose `ReplicaReport` shows a full disk. */
export function adviseOnFullDisk(report: Readonly<Record<string, unknown>>): string {
  const remedy = describeRemedy(report);
  if (report["diskExhausted"] !== 1) return remedy;
  return `${remedy}. It stores no new entries, so mend this node before you stop or replace another one`;
}

function describeRemedy(report: Readonly<Record<string, unknown>>): string {
  const { diskRemedy, diskWaitsFor, diskBytesToAdd, diskBytesToDelete, diskBudgetBytesNeeded } = report;
  if (typeof diskBytesToAdd !== "number") return "free some space, or delete data";
  const add = describeGrowth(diskBytesToAdd, diskBudgetBytesNeeded);
  if (diskRemedy === "wait" || diskBytesToDelete === 0) {
    const waitsFor = typeof diskWaitsFor === "string" ? diskWaitsFor : "its checkpoints";
    return `it waits for ${waitsFor}. If that lasts or happens often, ${add}`;
  }
  if (typeof diskBytesToDelete !== "number") return `${add}. It has too little to rewrite its snapshots`;
  const amount = showRoundedUp(diskBytesToDelete);
  if (diskRemedy === "delete") return `delete ${amount} of the data that it stores, or ${add}`;
  return `${add}. Stores and some state machines cannot delete on a full disk, so deletes help only if you have ${amount} of other data`;
}

function describeGrowth(bytesToAdd: number, budgetBytes: unknown): string {
  const add = `add ${showRoundedUp(bytesToAdd)} of free space`;
  if (typeof budgetBytes !== "number") return add;
  const raise = `restart it with a disk budget of at least ${showRoundedUp(budgetBytes)}`;
  return bytesToAdd === 0 ? raise : `${add} and ${raise}`;
}

function showRoundedUp(bytes: number): string {
  const kibibytes = Math.ceil(bytes / 1024);
  return kibibytes < 10_000 ? `${kibibytes} KiB` : `${Math.ceil(kibibytes / 1024)} MiB`;
}
