// What only `ternmq mcp` needs. scripts/bundle-commands.mjs puts it into a bundle of its own, with the SDK.
export { serveMcp } from './serve-mcp.ts'
