/** Says what ends the shortage of a node whose `ReplicaReport` shows a full disk. Earlier releases report no figures. */
export function adviseOnFullDisk(report: Readonly<Record<string, unknown>>): string {
  const { diskBytesToAdd, diskBytesToDelete } = report;
  if (typeof diskBytesToAdd !== "number") return "free some space, or delete data";
  const add = `add ${showRoundedUp(diskBytesToAdd)} of free space`;
  if (typeof diskBytesToDelete !== "number") return `${add}. It has too little to rewrite its snapshots`;
  if (diskBytesToDelete === 0) return `its checkpoints are freeing space. If that happens often, ${add}`;
  return `delete ${showRoundedUp(diskBytesToDelete)} of the data that it stores, or ${add}`;
}

function showRoundedUp(bytes: number): string {
  const kibibytes = Math.ceil(bytes / 1024);
  return kibibytes < 10_000 ? `${kibibytes} KiB` : `${Math.ceil(kibibytes / 1024)} MiB`;
}
