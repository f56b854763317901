import "./long.ts";
import "../recipes.test.ts";
import "../rooms.test.ts";
import "../rooms-large.test.ts";
import "../schedules.test.ts";
