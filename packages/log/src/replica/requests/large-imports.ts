import { QuorateError, type RequestId, VALUES_MAX } from "@quorate/base";
import type { ReplicaContext } from "../context/replica-context.ts";

/** What one of the values that `countStateValues` counts takes in the heap. */
const VALUE_BYTES = 64;

/**
 * Refuses an import whose state this node could not decode. A room may have more values than a request, because many
 * commands have built it. So the memory sets the limit, and only the leader applies it.
 */
export function findImportRefusal(
  { group, node, store }: ReplicaContext,
  values: number,
  request: RequestId,
): QuorateError | null {
  const [bytes, bytesMax] = [values * VALUE_BYTES, Math.round(Math.max(VALUES_MAX * VALUE_BYTES, store.heldBytesMax))];
  if (bytes <= bytesMax) return null;
  const message =
    `the imported room has so many values that it would take about ${bytes} bytes, and the memory of node ${node} allows ${bytesMax} for one command. ` +
    `Give the nodes more memory, or spread the data over several rooms`;
  return new QuorateError("MEMORY_FULL", message, {
    outcome: "not-applied",
    detail: { group, node, bytes, bytesMax },
    request,
  });
}
