#!/usr/bin/env node
require("../programs.js").run("milena");
