import { flag, path, text, type ValuesOf, word } from '../../../../base/setting.ts'
import { mqttTopicMappings } from './mapping-setting.ts'

export const deviceSettings = {
  mqttAclFile: path(
    '',
    "Mosquitto's ACL file. It replaces the rules of devices at the start and at SIGHUP, and commands cannot edit them",
  ),
  mqttAllowAnonymous: word(
    'auto',
    ['auto', 'true', 'false'] as const,
    'whether MQTT clients can connect without a user. auto: only while the broker has no users of any kind',
  ),
  mqttCertificateUser: word(
    'none',
    ['none', 'CN', 'DN'] as const,
    'user of an MQTT client with a verified certificate: its common name or its distinguished name. none: it needs a password',
  ),
  mqttPasswordFile: path(
    '',
    "Mosquitto's password file. It replaces the device users at the start and at SIGHUP, and commands cannot edit them",
  ),
  mqttSessionsArePrivate: flag(
    true,
    "refuse an MQTT client whose client id belongs to another user's session",
  ),
  mqttTopicMappings,
  mqttTopicUser: text(
    '',
    'the user whose permissions for topics and amq.topic apply to device users and anonymous MQTT clients. Empty: they have none',
  ),
  mqttTrustUserNames: flag(
    false,
    'while the broker has no users, give an MQTT client the rules of the user name that it sends, without a password, as Mosquitto does',
  ),
}

export type DeviceSettings = ValuesOf<typeof deviceSettings>

/** Whether the settings name a password file or an ACL file. */
export function hasDeviceFiles({ mqttAclFile, mqttPasswordFile }: DeviceSettings): boolean {
  return mqttAclFile !== '' || mqttPasswordFile !== ''
}

/** Whether the settings alone require every client to log in, regardless of the stored users. */
export function requiresLogin(settings: DeviceSettings): boolean {
  const { mqttAllowAnonymous, mqttCertificateUser, mqttPasswordFile } = settings
  if (mqttAllowAnonymous !== 'auto') return mqttAllowAnonymous === 'false'
  return mqttPasswordFile !== '' || mqttCertificateUser !== 'none'
}

/** Parses the device settings for another gateway, which has the settings only as strings. */
export function deviceSettingsIn(texts: Readonly<Record<string, string>>): DeviceSettings {
  const values = Object.entries(deviceSettings).map(([name, { fallback, parse }]) => [
    name,
    texts[name] ? parse(name, texts[name]) : fallback,
  ])
  return Object.fromEntries(values)
}
