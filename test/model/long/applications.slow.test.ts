import "./long.ts";
import "../queues.test.ts";
import "../tables.test.ts";
