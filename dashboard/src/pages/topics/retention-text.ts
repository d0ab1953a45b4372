import type { TopicRow } from '../../api/rows.ts'
import { bytesText, isKnown, secondsText, UNKNOWN } from '../../text/format.ts'
import { t } from '../../text/language.ts'

/** The limits of a topic, each a short text. */
export function retentionTexts({
  isCompacted,
  retention,
  retentionBytes,
  retentionMs,
}: Partial<TopicRow> = {}): string[] {
  if (!isKnown(retentionMs)) return [retention ? t('Differs') : UNKNOWN]
  const limits = [
    ...(isCompacted ? [t('Compacted')] : []),
    ...(retentionMs >= 0 ? [secondsText(retentionMs / 1000)] : []),
    ...(isKnown(retentionBytes) ? [t('{size}/queue', { size: bytesText(retentionBytes) })] : []),
  ]
  return limits.length > 0 ? limits : [t('No limit')]
}
