import { MqError } from '../../base/errors.ts'
import { integerOf } from '../../base/written/values.ts'
import { listOption, type Option } from '../option.ts'
import type { BrokerAddress } from './cluster.ts'

/** Creates the option that lists the expected brokers. `effect` says what happens if one is missing. */
export function expectOption(effect: string): Option<string | undefined> {
  const about = `${effect} unless so many brokers are registered, with slaves and Raft members, or these: broker-a,broker-b or host:port`
  const option = listOption(',', 'brokers', about)
  const parse = (name: string, value: string): string | undefined => {
    // Reject an empty broker list, which usually comes from an unset shell variable.
    if (/^[,;\s]*$/.test(value))
      throw new MqError('invalidParameter', `${name} is empty: give a number, or names of brokers`)
    return option.parse(name, value)
  }
  return { ...option, parse }
}

/**
 * Finds expected brokers that are not registered. NameServers forget stopped brokers, so the user must list them.
 * @param expected counts, names and addresses, separated by commas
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
