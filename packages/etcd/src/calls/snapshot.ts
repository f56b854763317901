/** The call `Snapshot`. It sends a backup of the whole cluster, in Quorate's format. */
import { onAbort, reasonOf } from "@quorate/base";
import type { Call, Inlet } from "../call.ts";
import { etcdError, ownError } from "../errors.ts";
import type { Received, Sent } from "../messages.ts";

/** Well below the 4 MiB that gRPC's clients accept by default. */
const BLOB_BYTES_MAX = 1 << 20;

export function saveSnapshot(call: Call<Sent<"SnapshotResponse">>): Inlet<Received<"Empty">> {
  const { sender, rights, signal } = call;
  let hasBegun = false;
  let goOn = (): void => undefined;
  onAbort(signal, () => goOn());
  const write = async (bytes: Uint8Array): Promise<void> => {
    for (let offset = 0; offset < bytes.length; offset += BLOB_BYTES_MAX) {
      while (!call.hasRoom && !signal.aborted) await new Promise<void>((resolve) => (goOn = resolve));
      signal.throwIfAborted();
      call.send({ blob: bytes.subarray(offset, offset + BLOB_BYTES_MAX) });
    }
  };
  return {
    receive() {
      if (!rights.isAdmin) throw etcdError("permission denied");
      if (hasBegun) throw ownError("invalidArgument", "this method takes one request");
      if (sender.backUp === undefined) throw ownError("unimplemented", "this node cannot save a backup");
      hasBegun = true;
      sender.backUp(sender.token, write).then(
        () => call.end(null),
        (error: unknown) => call.end(ownError("unavailable", `the snapshot was not saved: ${reasonOf(error)}`)),
      );
    },
    finish() {
      if (!hasBegun) call.end(ownError("invalidArgument", "the call has no request"));
    },
    drained: () => goOn(),
  };
}
