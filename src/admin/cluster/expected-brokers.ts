import { MqError } from '../../base/errors.ts'
import { integerOf } from '../../base/written/values.ts'
import { joined, type Option } from '../option.ts'
import type { BrokerAddress } from './cluster.ts'

/** @param effect what happens if a broker is missing */
export function expectOption(effect: string): Option<string | undefined> {
  const about = `${effect} unless so many brokers are registered, with slaves and Raft members, or these: broker-a,broker-b or host:port`
  const option = joined(',', 'brokers', about)
  const parse = (name: string, value: string): string | undefined => {
    // as from a variable of the shell that is not set
    if (/^[,;\s]*$/.test(value))
      throw new MqError('invalidParameter', `${name} is empty: give a number, or names of brokers`)
    return option.parse(name, value)
  }
  return { ...option, parse }
}

/**
 * NameServers forget a broker that has stopped, so without a catalogue only the user knows that it is missing.
 * @param expected numbers, names and addresses, joined by commas
 */
export function missingBrokers(found: readonly BrokerAddress[], expected: string): string[] {
  const parts = expected.split(/[,;\s]+/).filter((part) => part !== '')
  return parts.flatMap((part) => {
    if (found.some(({ brokerName, address }) => part === brokerName || part === address)) return []
    const count = integerOf(part, { min: 0, max: Number.MAX_SAFE_INTEGER })
    if (count === undefined) return [`${part} is not registered`]
    return found.length < count ? [`only ${found.length} of ${count} brokers are registered`] : []
  })
}
