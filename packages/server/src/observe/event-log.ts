import { describeEvent, LOG_LEVELS, type LogLevel } from "./event-lines.ts";
import type { NodeEvent } from "./node-event.ts";

/** Options of {@link createEventLog}. */
export interface EventLogOptions {
  readonly cluster: string;
  readonly node: number;
  /** The lowest level that is written. */
  readonly level: LogLevel;
  /** Whether to write readable lines for a terminal, instead of JSON. */
  readonly isReadable: boolean;
}

/**
 * Maximum size of the lines that wait because they could not be written, in bytes. Further lines
 * are dropped.
 */
const WAITING_BYTES_MAX = 1024 * 1024;

/** Returns a function that writes each event as one line to standard error. */
export async function createEventLog(options: EventLogOptions): Promise<(event: NodeEvent) => void> {
  const { cluster, node, level, isReadable } = options;
  if (isReadable) return createReadableLog(node, level);
  const { default: pino } = await import("pino");
  const base = { cluster, node };
  const settings = { base, level, timestamp: pino.stdTimeFunctions.isoTime, formatters: { level: levelField } };
  // Lines are written immediately, so that none is lost if the process ends.
  const destination = pino.destination({ fd: 2, sync: true, maxLength: WAITING_BYTES_MAX });
  // Standard error may be a file on a full disk, and the node must keep running then. Lines that
  // could not be written stay in memory, and each further line tries to write them again. A dropped
  // line does not, so write an empty text instead.
  destination.on("error", () => undefined);
  destination.on("drop", () => destination.write(""));
  const logger = pino(settings, destination);
  return (event) => {
    const described = describeEvent(event);
    const { kind, ...fields } = event;
    logger[described.level](
      { event: kind, ...("error" in fields ? errorFields(fields.error) : fields) },
      described.text,
    );
  };
}

function levelField(level: string): { readonly level: string } {
  return { level };
}

function errorFields({
  code,
  cause,
}: Extract<NodeEvent, { kind: "error" }>["error"]): Readonly<Record<string, string>> {
  return { code, ...(cause instanceof Error && cause.stack !== undefined ? { stack: cause.stack } : {}) };
}

function createReadableLog(node: number, lowest: LogLevel): (event: NodeEvent) => void {
  return (event) => {
    const { level, text } = describeEvent(event);
    if (LOG_LEVELS.indexOf(level) < LOG_LEVELS.indexOf(lowest)) return;
    const time = new Date().toTimeString().slice(0, 8);
    const stack = "error" in event ? errorFields(event.error)["stack"] : undefined;
    const levelPrefix = level === "warn" || level === "error" ? `${level}: ` : "";
    process.stderr.write(`${time} node ${node} ${levelPrefix}${text}${stack === undefined ? "" : `\n${stack}`}\n`);
  };
}
