/** Head start of each address before the next one (RFC 8305). */
export const HEAD_START_MS = 250

/**
 * Connects to the first address of a name that responds. The next address is tried when one has failed, or
 * has had its head start. Earlier attempts continue: Node.js would give them up, and so never connect over a
 * link that needs more time.
 * @param attempt must reject when its signal is aborted, which is when another one has won
 * @throws AggregateError with the errors in the order of the addresses, if all attempts fail
 */
export function firstConnected<Link extends { destroy(): void }>(
  addresses: readonly string[],
  attempt: (address: string, lost: AbortSignal) => Promise<Link>,
): Promise<Link> {
  return new Promise((resolve, reject) => {
    const race = new AbortController()
    const errors: unknown[] = []
    let [begun, failed] = [0, 0]
    let timer: NodeJS.Timeout | undefined
    const next = (): void => {
      clearTimeout(timer)
      const index = begun
      const address = addresses[index]
      if (address === undefined || race.signal.aborted) return
      begun++
      if (begun < addresses.length) timer = setTimeout(next, HEAD_START_MS)
      attempt(address, race.signal).then(
        (link) => {
          clearTimeout(timer)
          if (race.signal.aborted) link.destroy()
          else resolve(link)
          race.abort()
        },
        (error: unknown) => {
          errors[index] = error
          if (++failed === addresses.length) reject(new AggregateError(errors))
          else next()
        },
      )
    }
    next()
  })
}
