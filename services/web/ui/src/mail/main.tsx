import "../shared/theme";
import "./shell.css";
import "./list.css";
import "./conversation.css";
import { CATALOGUES } from "../languages";
import { start } from "../shared/start";
import { App } from "./App";

start(App, CATALOGUES);
