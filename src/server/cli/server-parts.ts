// The entry of the bundle for servers, mqshutdown and store commands (scripts/bundle.mjs). Other commands start without
// it.
export { shutdown } from './shutdown.ts'
export { start } from './start.ts'
export { storeTool } from './store-commands.ts'
