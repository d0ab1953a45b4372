import type { Clock } from './host.ts'

/** Polls until `isDone` returns true or `withinMs` has passed, at first every few milliseconds. */
export async function waitUntil(clock: Clock, isDone: () => boolean, withinMs: number): Promise<void> {
  const fromMs = clock.monoMs()
  for (let waitedMs = 0; waitedMs < withinMs && !isDone(); waitedMs = clock.monoMs() - fromMs)
    await new Promise<void>((resolve) => void clock.after(Math.min(1 + waitedMs / 10, 50), resolve))
}
