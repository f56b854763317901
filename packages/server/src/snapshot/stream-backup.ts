import { randomUUID } from "node:crypto";
import { QuorateError } from "@quorate/base";
import { createNodeClock } from "@quorate/log/node/clock";
import type { ConnectOptions } from "@quorate/sdk";
import { connect } from "../connect.ts";
import { downloadCluster } from "./download.ts";
import { type WritableFile, writeSnapshots } from "./saved-snapshots.ts";

/** `etcdctl` takes a snapshot for complete if it has whole sectors, and then as many bytes as a SHA-256. */
const SECTOR_BYTES = 512;
const HASH_BYTES = 32;

/**
 * Passes the file of `saveSnapshot` to `write`, with a size that `etcdctl snapshot save` accepts. It needs no disk space,
 * but fails if a download must begin again.
 */
export async function streamBackup(
  options: ConnectOptions & { readonly endpoints: readonly string[] },
  write: (bytes: Uint8Array) => Promise<void>,
): Promise<void> {
  let sentBytes = 0;
  const requireEnd = (position: number): void => {
    if (position !== sentBytes)
      throw new QuorateError("ABORTED", "a node has stopped sending its part. Save it again", {
        outcome: "not-applied",
      });
  };
  const stream: WritableFile = {
    async write(bytes, offset, length, position) {
      requireEnd(position);
      sentBytes += length;
      await write(bytes.subarray(offset, offset + length)).catch((cause: unknown) => {
        throw new QuorateError("ABORTED", "the client has gone", { outcome: "not-applied", cause });
      });
      return { bytesWritten: length };
    },
    truncate: async (bytes) => requireEnd(bytes),
  };
  const paddingFor = (bytes: number): number => (SECTOR_BYTES + HASH_BYTES - (bytes % SECTOR_BYTES)) % SECTOR_BYTES;
  const quorate = connect(options);
  try {
    await downloadCluster(
      quorate,
      createNodeClock(),
      { endpoints: options.endpoints, file: "" },
      randomUUID,
      (downloads) => writeSnapshots(stream, downloads, paddingFor),
    );
  } finally {
    await quorate.close();
  }
}
