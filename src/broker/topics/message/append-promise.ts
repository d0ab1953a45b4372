import type { AppendOutcome, AppendWaiter } from '../../../store/append/pending-appends.ts'

/**
 * Returns the outcome of storing one message as a promise. Only for rare cases such as retries, not
 * for the hot path. Rejects with what `append` throws.
 * @param append stores the message with the given waiter
 */
export function appendOutcome(append: (waiter: AppendWaiter) => void): Promise<AppendOutcome> {
  return new Promise((resolve) => append({ appended: resolve }))
}
