import { MqError } from '../../base/errors.ts'

/**
 * Maximum characters of a topic name. Longer than any that a broker creates: a pop retry topic
 * contains a group of 255 and a topic of 249 characters.
 */
export const TOPIC_NAME_LENGTH_MAX = 512

/** Maximum characters of all other names: cluster, broker, address, zone, namespace, key. */
export const NAME_LENGTH_MAX = 255

/**
 * Checks a name that will be stored. Brokers decide which characters are allowed; here only blank
 * names and control characters are refused.
 * @param what describes the name in the error
 * @throws MqError invalidParameter if it is blank, longer than `lengthMax` or contains a control
 *   character
 */
export function checkName(what: string, name: string, lengthMax: number = NAME_LENGTH_MAX): void {
  if (name.length > lengthMax) {
    const shown = JSON.stringify(name.slice(0, 40))
    throw new MqError(
      'invalidParameter',
      `${what} ${shown}... has ${name.length} characters, more than ${lengthMax}`,
    )
  }
  if (name.trim() === '' || /\p{Cc}/u.test(name)) {
    throw new MqError(
      'invalidParameter',
      `${what} ${JSON.stringify(name)} is blank or contains control characters`,
    )
  }
}

/**
 * Checks an address that will be part of routes. The Go client splits routes at commas and colons
 * without parsing the JSON, so an address must not contain such characters.
 * @throws MqError invalidParameter if it is not `host:port`
 */
export function checkAddress(address: string): void {
  checkName('broker address', address)
  if (!/^[^\s"'`,;\\{}]+:\d{1,5}$/.test(address)) {
    throw new MqError(
      'invalidParameter',
      `broker address ${JSON.stringify(address)} must have the form host:port`,
    )
  }
}
