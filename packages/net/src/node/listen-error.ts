import { QuorateError } from "@quorate/base";
import { isLoopback } from "./loopback.ts";

/** An address to listen at, and the option of a node that sets it. */
export interface ListenAddress {
  readonly host: string;
  readonly port: number;
  readonly option: "listen" | "etcd";
}

/** Explains why the system has refused to open a port. */
export function listenError(address: ListenAddress, cause: NodeJS.ErrnoException): QuorateError {
  const { host, port } = address;
  const code = cause.code === "EADDRINUSE" || cause.code === "EACCES" ? "PORT_IN_USE" : "BAD_OPTION";
  const why = cause.code === "EADDRINUSE" ? "another process listens there" : cause.message;
  const message = `could not listen at ${host}:${port}: ${why}. ${advise(address, cause.code)}`;
  return new QuorateError(code, message, { outcome: "not-applied", detail: { host, port }, cause });
}

function advise({ host, port, option }: ListenAddress, code: string | undefined): string {
  const where = option === "etcd" ? "in --etcd (etcd)" : "in --peers (peers), and in --listen (listen) if that is set";
  const listenOnAll = `set --${option} 0.0.0.0:${port} (${option}: "0.0.0.0:${port}")`;
  switch (code) {
    case "EADDRINUSE":
      return `Stop that process, or choose another port ${where}`;
    case "EACCES":
      return `Choose another port, above 1023, ${where}`;
    case "EMFILE":
    case "ENFILE":
      return "Raise the limit of open files (ulimit -n)";
    case "ENOBUFS":
    case "ENOMEM":
      return "Free some memory";
    default:
      if (isLoopback(host) && host !== "127.0.0.1") return `Use 127.0.0.1 ${where}`;
      return `If others reach this machine at ${host}, as behind NAT or in a container, ${listenOnAll}. Otherwise correct the address ${where}`;
  }
}
