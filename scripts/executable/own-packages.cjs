// The unpacked program loads packages only from its own folder. Node.js would look for a missing optional
// package in each folder above it, and any user can create /tmp/node_modules.
const Module = require('node:module')
const { sep } = require('node:path')

const pathsOf = Module._nodeModulePaths
Module._nodeModulePaths = (from) => pathsOf(from).filter((path) => path.startsWith(__dirname + sep))
