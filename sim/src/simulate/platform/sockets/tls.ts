/**
 * Turns TLS between simulated processes into plain TCP. Real TLS has random keys, and would need certificates for the
 * names of other companies. So there is no handshake, and each peer counts as authorized.
 */
import net from "node:net";
import tls from "node:tls";
import type { RunScope } from "../context.ts";
import type { Patch, PatchedCall } from "../patches.ts";
import { realProcess } from "../real-process.ts";
import { normalizeArguments } from "./internals.ts";
import { StreamHandle } from "./stream-handle.ts";

type Options = tls.ConnectionOptions & net.TcpNetConnectOpts;

const CIPHER = { name: "TLS_AES_256_GCM_SHA384", standardName: "TLS_AES_256_GCM_SHA384", version: "TLSv1.3" };
const nothing = (): undefined => undefined;

/** Hides the methods of `TLSSocket` that need a native handle. */
const PLAIN_TLS_SOCKET: object = Object.assign(Object.create(tls.TLSSocket.prototype) as object, {
  encrypted: true,
  authorized: true,
  authorizationError: null,
  alpnProtocol: false,
  getCipher: () => ({ ...CIPHER }),
  getProtocol: () => CIPHER.version,
  getCertificate: () => ({}),
  getPeerCertificate: () => ({}),
  getEphemeralKeyInfo: () => ({}),
  isSessionReused: () => false,
  setMaxSendFragment: () => true,
  getX509Certificate: nothing,
  getPeerX509Certificate: nothing,
  getSession: nothing,
  getTLSTicket: nothing,
  setServername: nothing,
  setSession: nothing,
});

export const tlsConnectPatch: Patch = { target: tls, names: ["connect"], handle: connect };

function connect({ values, proceed }: PatchedCall): unknown {
  const [address, callback] = normalizeArguments(values);
  const more = values.slice(1).find((value) => typeof value === "object");
  const options = { ...address, ...more } as Partial<Options> as Options;
  const given = options.socket;
  // TLS over a stream in memory needs no network, and stays real.
  if (given && !(Reflect.get(given, "_handle") instanceof StreamHandle)) return proceed();
  // After STARTTLS, the listeners of the plain socket get no more data.
  const socket = toTlsSocket(given ? (given as net.Socket).removeAllListeners("data") : net.connect(options));
  const offersHttp = Array.isArray(options.ALPNProtocols) && options.ALPNProtocols.includes("http/1.1");
  Object.assign(socket, { servername: options.servername ?? false, alpnProtocol: offersHttp && "http/1.1" });
  if (typeof callback === "function") socket.once("secureConnect", callback as () => void);
  const secure = (): void => {
    if (socket.destroyed) return;
    socket.emit("secureConnect");
    socket.emit("secure");
  };
  if (socket.connecting) socket.once("ready", secure);
  else realProcess.nextTick(secure);
  return socket;
}

/** Lets a server of `node:tls` or `node:https` take plain connections until the run ends. */
export function acceptPlainly(server: tls.Server, run: RunScope): void {
  const handshake = server.listeners("connection").find(({ name }) => name === "tlsConnectionListener");
  // The server has listened before in this run.
  if (handshake === undefined) return;
  const accept = (socket: net.Socket): void => void server.emit("secureConnection", toTlsSocket(socket));
  server.off("connection", handshake as () => void).on("connection", accept);
  run.cleanups.add(() => server.off("connection", accept).prependListener("connection", handshake as () => void));
}

function toTlsSocket(socket: net.Socket): tls.TLSSocket {
  return Object.setPrototypeOf(socket, PLAIN_TLS_SOCKET) as tls.TLSSocket;
}
