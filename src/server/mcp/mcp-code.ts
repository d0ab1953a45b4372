// The entry point of the separate bundle for `ternmq mcp`, with the MCP SDK (scripts/bundle-commands.mjs).
export { serveMcp } from './serve-mcp.ts'
