/** Longest wait for anything that must happen. Only a failing run takes this long, also on a slow machine. */
export const PATIENCE_MS = 120_000
