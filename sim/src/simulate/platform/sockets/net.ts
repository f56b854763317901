/** Gives the sockets and servers of a simulated process virtual handles. All code of `node:net` above them is Node's own. */
import cluster from "node:cluster";
import net from "node:net";
import tls from "node:tls";
import { outsideOfRun, refuse, USE_A_FAKE } from "../context.ts";
import type { Method, Patch, PatchedCall } from "../patches.ts";
import { realTimers } from "../real-process.ts";
import { DELAY_MS_MAX } from "../virtual-timers.ts";
import { trackConnection } from "./http-server.ts";
import { findSymbol, Handle, normalizeArguments, REPLACE_HANDLE } from "./internals.ts";
import { checkTarget, refuseFeature, requireStack, USES_NETWORK } from "./limits.ts";
import { ListenerHandle } from "./listener-handle.ts";
import { StreamHandle } from "./stream-handle.ts";
import { acceptPlainly } from "./tls.ts";

interface Socket extends net.Socket {
  _handle: object | null;
  _peername: object | null;
  _onTimeout(): void;
  _reset(): void;
}

/** @param guardWrite - handles a write to a real socket. */
export function listNetPatches(guardWrite: Patch["handle"]): Patch[] {
  const socket = net.Socket.prototype;
  return [
    { target: socket, names: ["connect"], handle: connect },
    { target: socket, names: ["write", "end"], handle: (call) => (isReal(call.self) ? guardWrite(call) : write(call)) },
    { target: socket, names: ["setTimeout"], handle: setIdleTimeout },
    { target: socket, names: ["resetAndDestroy"], handle: resetAndDestroy },
    { target: net.Server.prototype, names: ["listen"], handle: checkListen },
    { target: net.Server.prototype, names: ["_listen2"], handle: listen },
    { target: tls.TLSSocket.prototype, names: ["_wrapHandle"], handle: refuseTls },
  ];
}

/** A socket has no handle before it connects, after it is destroyed, and if it is a fake. */
export function isReal(socket: unknown): boolean {
  const { _handle: handle } = socket as Socket;
  return Boolean(handle) && !(handle instanceof StreamHandle);
}

function connect({ context, self, values, proceed }: PatchedCall): unknown {
  const socket = self as Socket;
  const normalized = normalizeArguments(values);
  const { host, port, path, lookup } = normalized[0] as Partial<net.TcpSocketConnectOpts & net.IpcSocketConnectOpts>;
  requireStack(context);
  if (isReal(socket)) refuse(USES_NETWORK, USE_A_FAKE);
  if (path) refuseFeature("path");
  if (!lookup && port !== undefined) checkTarget(context, host || "localhost", Number(port));
  if (socket._handle === null || socket.destroyed) {
    socket._peername = null;
    (Reflect.get(socket, REPLACE_HANDLE!) as Method).call(socket, new StreamHandle());
  }
  // To try a second address, Node would create a real handle.
  normalized[0] = { ...normalized[0], autoSelectFamily: false };
  return proceed([normalized]);
}

function write({ self, proceed }: PatchedCall): unknown {
  if (((self as Socket)._handle as StreamHandle | null)?.run.isOver)
    refuse("uses a connection of an earlier run", "Create clients and pools within the process that uses them");
  return proceed();
}

/** Each read and write refreshes this timer. As an ordinary one, it would cost a stack trace each time. */
function setIdleTimeout({ context: { process }, self, values: [ms], proceed }: PatchedCall): unknown {
  const socket = self as Socket;
  const key = findSymbol(socket, "timeout");
  if (process === undefined || key === undefined || isReal(socket) || socket.destroyed || ms === 0) return proceed();
  const { tcp } = process;
  outsideOfRun(proceed);
  realTimers.clearTimeout(Reflect.get(socket, key) as NodeJS.Timeout);
  const handle = new Handle();
  let cancel: (() => void) | undefined;
  const timer = {
    // To clear a timer that is marked as destroyed, Node only removes its callback.
    _destroyed: true,
    _onTimeout: (() => socket._onTimeout()) as (() => void) | null,
    refresh(): void {
      cancel?.();
      if (timer._onTimeout === null || handle.run.isOver) return;
      cancel = tcp.after(Math.min(ms as number, DELAY_MS_MAX), () => handle.callBack(() => timer._onTimeout?.()));
    },
  };
  timer.refresh();
  Reflect.set(socket, key, timer);
  return socket;
}

/** Node's own method demands a native handle. */
function resetAndDestroy({ self, proceed }: PatchedCall): unknown {
  const socket = self as Socket;
  if (!(socket._handle instanceof StreamHandle)) return proceed();
  if (socket.connecting) socket.once("connect", () => socket._reset());
  else socket._reset();
  return socket;
}

function checkListen({ context, self, values, proceed }: PatchedCall): unknown {
  const tcp = requireStack(context);
  // A worker would ask its primary for a real port.
  if (cluster.isWorker) refuseFeature("runtime");
  if ("updateSettings" in (self as object)) refuseFeature("HTTP/2");
  if (self instanceof tls.Server) acceptPlainly(self, context.run);
  // With a host, Node binds only after a lookup, and the process may connect to itself before that.
  tcp.ownPorts.add(Number(normalizeArguments(values)[0]["port"]));
  return proceed();
}

function listen({ context, self, values, proceed }: PatchedCall): unknown {
  const [given, port, , ...rest] = values as [string | null, number | null, ...unknown[]];
  const server = self as net.Server;
  requireStack(context);
  if (port === null || port < 0) refuseFeature("path");
  const address = given ?? "::";
  const handle = new ListenerHandle({ address, port }, (socket) =>
    trackConnection(server, socket, context.process!.clock),
  );
  Reflect.set(server, "_handle", handle);
  return proceed([address, port, net.isIP(address), ...rest]);
}

/** TLS over a stream in memory needs no network. Over a virtual handle, it would crash Node. */
function refuseTls({ values: [wrapped], proceed }: PatchedCall): unknown {
  return wrapped && isReal(wrapped) ? proceed() : refuseFeature("TLS");
}
