import { integer } from '../../base/setting.ts'
import { StoreFile } from '../../base/store-file.ts'

/** The settings of the metrics history, as documented in docs/tools/dashboard.md#history. */
export const trendSettings = {
  historyBytesMax: integer(
    28 * 1024 * 1024,
    { min: 0, max: 1024 * 1024 * 1024, unit: 'bytes' },
    'memory for the history of rates, lag and sizes. Its file is smaller. 0: no history',
  ),
}

export const TRENDS_FOLDER = new StoreFile('ternmq/history/', {
  about:
    '[history](../tools/dashboard.md#history) of rates, lag, sizes and alerts. A start skips its damaged blocks',
  detectedBy: 'nothing',
  repairedFrom: 'nowhere',
  backup: 'leftOut',
})

/** Seconds between the samples of a broker with few topics. */
export const SAMPLE_SECONDS_MIN = 10
