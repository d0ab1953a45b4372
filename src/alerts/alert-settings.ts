import { MqError } from '../base/errors.ts'
import { dynamic, integer, type Setting, secret, text, type ValuesOf, word } from '../base/setting.ts'
import { UPLOAD_LAG_MS } from '../protocol/body/alerts.ts'
import { ALERT_IGNORE_SYNTAX, IgnoredAlerts } from './ignored-alerts.ts'

const DAY_MS = 86_400_000
const COUNT_RANGE = { min: 0, max: 1_000_000_000_000 }

/** The alert settings, as documented in docs/tools/alerts.md. */
export const alertSettings = {
  alertWebhookUrl: webhookUrl('URL to which alerts are posted. Without it, they are only logged'),
  alertFormat: word(
    'auto',
    ['auto', 'json', 'slack', 'dingtalk', 'feishu', 'wecom'],
    'form of the requests to the webhook. auto: that of the service in its URL, otherwise json',
  ),
  alertAfterMs: dynamic(
    integer(300_000, { min: 0, max: DAY_MS, unit: 'ms' }, 'how long a problem must last to cause an alert'),
  ),
  alertBacklogMessages: dynamic(
    integer(
      100_000,
      COUNT_RANGE,
      'lag of a group on this broker, or length of a queue, that causes an alert. 0: no limit',
    ),
  ),
  alertBacklogAgeMs: dynamic(
    integer(
      900_000,
      { min: 0, max: 365 * DAY_MS, unit: 'ms' },
      'age of the oldest unread message of a group that causes an alert. 0: no limit',
    ),
  ),
  alertDeadLetters: dynamic(
    integer(1, COUNT_RANGE, 'dead letters of a group, not sent again, that cause an alert. 0: no limit'),
  ),
  alertDiskPercent: dynamic(
    integer(80, { min: 0, max: 100, unit: '%' }, 'disk usage that causes an alert. 0: no limit'),
  ),
  alertUploadLagMs: dynamic(
    integer(
      UPLOAD_LAG_MS,
      { min: 0, max: DAY_MS, unit: 'ms' },
      'upload lag of tiered storage that causes an alert, at least three upload intervals. 0: no limit',
    ),
  ),
  alertIgnore: dynamic(
    ignoreListSetting('kinds of alerts, or kinds with a group, queue or replica, to leave out. *: all'),
  ),
  alertCheckIntervalMs: dynamic(
    integer(30_000, { min: 50, max: 600_000, unit: 'ms' }, 'pause between two checks for alerts'),
  ),
}

export type AlertSettings = ValuesOf<typeof alertSettings>

function webhookUrl(about: string): Setting<string> {
  const setting = secret(about)
  const bounds = 'a URL that begins with https:// or http://'
  const parse = (name: string, given: string): string => {
    if (given === '' || (/^https?:\/\/\S+$/i.test(setting.parse(name, given)) && URL.canParse(given)))
      return given
    throw new MqError('badSetting', `${name} must be ${bounds}, without spaces`)
  }
  return { ...setting, bounds, parse }
}

function ignoreListSetting(about: string): Setting<string> {
  const setting = text('', about)
  const parse = (name: string, given: string): string => {
    new IgnoredAlerts(setting.parse(name, given))
    return given
  }
  return { ...setting, bounds: ALERT_IGNORE_SYNTAX, parse }
}
