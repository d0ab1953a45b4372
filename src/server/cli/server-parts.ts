// What only servers, mqshutdown and store commands need. scripts/bundle.mjs puts it into a bundle of its own,
// so that the other commands start without it.
export { shutdown } from './shutdown.ts'
export { start } from './start.ts'
export { storeTool } from './store-commands.ts'
