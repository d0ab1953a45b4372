import { setTimeout as pause } from 'node:timers/promises'

const POLL_MS = 20

/** @throws Error that names what did not happen in time */
export async function waitFor(
  isDone: () => boolean | Promise<boolean>,
  what: string,
  withinMs: number,
): Promise<void> {
  const deadlineMs = performance.now() + withinMs
  while (!(await isDone())) {
    if (performance.now() > deadlineMs) throw new Error(`waited ${withinMs} ms for ${what}`)
    await pause(POLL_MS)
  }
}
