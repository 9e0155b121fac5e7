import { start } from "../shared/start";
import { Console } from "./Console";
import { explainOutage } from "./outage";

start(Console, explainOutage);
