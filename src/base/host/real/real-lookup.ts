import dns from 'node:dns'

/**
 * Pending DNS lookups, shared by name. A process runs two at a time and cannot cancel them. If DNS hangs for one name,
 * as for a stopped container, each reconnect would add a lookup and delay all other names.
 */
const pendingLookups = new Map<string, Promise<readonly string[]>>()

/**
 * Resolves a host name. Calls `dns.lookup` as `net.connect` does, because programs replace that function.
 * @param hints flags of getaddrinfo
 */
export function realLookup(name: string, hints = 0): Promise<readonly string[]> {
  const key = `${hints} ${name}`
  const lookup = pendingLookups.get(key) ?? lookUp(name, hints).finally(() => pendingLookups.delete(key))
  pendingLookups.set(key, lookup)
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
