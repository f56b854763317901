import "./long.ts";
import "../recipes.test.ts";
import "../rooms.test.ts";
import "../schedules.test.ts";
