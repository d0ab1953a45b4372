import type { Logger } from './host.ts'

function ignore(): void {}

/** A logger that writes nothing. */
export const SILENT_LOG: Logger = { debug: ignore, info: ignore, warn: ignore, error: ignore }
