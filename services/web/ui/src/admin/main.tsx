import { start } from "../shared/start";
import { Console } from "./Console";
import { CATALOGUES } from "./languages";
import { explainOutage } from "./outage";

start(Console, CATALOGUES, explainOutage);
