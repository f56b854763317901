/** The limits of one request. */
import { EtcdError, etcdError, ownError, Status } from "../errors.ts";

/** The same as etcd's default. */
export const REQUEST_BYTES_MAX: number = 1.5 * 2 ** 20;
/** For the methods that everybody may call. */
export const PUBLIC_REQUEST_BYTES_MAX = 4_096;
/** A field of two bytes can take a hundred when it is decoded. */
export const FIELDS_MAX = 50_000;
/** Above this size, etcd's gRPC library answers in its place. */
const GRPC_BYTES_MAX = 2 * 2 ** 20;

export function tooLarge(bytes: number = 0): EtcdError {
  if (bytes <= GRPC_BYTES_MAX) return etcdError("request is too large");
  return new EtcdError(
    Status.resourceExhausted,
    `grpc: received message larger than max (${bytes} vs. ${GRPC_BYTES_MAX})`,
  );
}

export function tooManyFields(): EtcdError {
  return ownError("invalidArgument", `a message may have ${FIELDS_MAX} fields`);
}
