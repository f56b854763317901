import { escapeControls, escapeControlsInLines } from "@quorate/io";

import { describeEvent, LOG_LEVELS, type LogLevel } from "./event-lines.ts";
import { LogOutput } from "./log-output.ts";
import type { NodeEvent } from "./node-event.ts";

/** Options of {@link createEventLog}. */
export interface EventLogOptions {
  readonly cluster: string;
  readonly node: number;
  /** The lowest level that is written. */
  readonly level: LogLevel;
  /** Whether the `console` output and the warnings of rooms are written at any `level`. */
  readonly showsRoomLog?: boolean;
  /** Whether to write readable lines for a terminal, instead of JSON. */
  readonly isReadable: boolean;
}

type Fields = Readonly<Record<string, unknown>>;
type WriteLine = (level: LogLevel, text: string, fields: Fields) => void;

/** Returns a function that writes each event as one line to standard error. */
export async function createEventLog(options: EventLogOptions): Promise<(event: NodeEvent) => void> {
  const output = new LogOutput((count) => {
    const text = `${count} lines of this log were dropped, because standard error did not accept them`;
    writeLine("error", text, { event: "log-lines-dropped", count });
  });
  const writeLine = options.isReadable ? writeReadable(options, output) : await writeJson(options, output);
  return (event) => {
    const { level, text } = describeEvent(event);
    const isWanted = (event.kind === "room-log" || event.kind === "room-warning") && options.showsRoomLog === true;
    if (!isWanted && LOG_LEVELS.indexOf(level) < LOG_LEVELS.indexOf(options.level)) return;
    const { kind, ...fields } = event;
    writeLine(level, text, { event: kind, ...("error" in fields ? errorFields(fields.error) : fields) });
  };
}

async function writeJson({ cluster, node }: EventLogOptions, output: LogOutput): Promise<WriteLine> {
  const { default: pino } = await import("pino");
  const settings = { base: { cluster, node }, timestamp: pino.stdTimeFunctions.isoTime };
  const logger = pino({ ...settings, level: LOG_LEVELS[0], formatters: { level: levelField } }, output);
  return (level, text, fields) => logger[level](fields, text);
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

function writeReadable({ node }: EventLogOptions, output: LogOutput): WriteLine {
  return (level, text, { event, stack }) => {
    const time = new Date().toTimeString().slice(0, 8);
    const levelPrefix = level === "warn" || level === "error" ? `${level}: ` : "";
    const stackLines = typeof stack === "string" ? `\n${escapeControlsInLines(stack)}` : "";
    // `console.log` spreads an object over lines. The indent keeps them from passing for lines of the node.
    const lines = event === "room-log" ? text.split("\n") : [text];
    output.write(`${time} node ${node} ${levelPrefix}${lines.map(escapeControls).join("\n  ")}${stackLines}\n`);
  };
}
