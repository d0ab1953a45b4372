import { lookup } from 'node:dns/promises'

/** See `Host.lookup`. */
export async function realLookup(name: string): Promise<readonly string[]> {
  return (await lookup(name, { all: true })).map(({ address }) => address)
}
