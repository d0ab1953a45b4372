import dns from 'node:dns'

/**
 * Lookups under way. A process runs two at a time, and cannot cancel them. If DNS does not respond for one name, as
 * for a stopped container, each attempt to connect would add one more, and all other names would wait behind these.
 */
const running = new Map<string, Promise<readonly string[]>>()

/**
 * See `Host.lookup`. It calls `dns.lookup` as `net.connect` does, because programs replace that function.
 * @param hints flags of getaddrinfo
 */
export function realLookup(name: string, hints = 0): Promise<readonly string[]> {
  const key = `${hints} ${name}`
  const lookup = running.get(key) ?? lookUp(name, hints).finally(() => running.delete(key))
  running.set(key, lookup)
  return lookup
}

function lookUp(name: string, hints: number): Promise<readonly string[]> {
  return new Promise((resolve, reject) =>
    dns.lookup(name, { all: true, hints }, (error, found) => {
      if (error) reject(error)
      else resolve(found.map(({ address }) => address))
    }),
  )
}
