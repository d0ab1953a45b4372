import type { ReactNode } from 'react'
import type { MessagePlace } from '../../api/rows.ts'
import { ChangeForm } from '../../parts/change-form.tsx'
import { ChangeButton } from '../../parts/dialog.tsx'
import { Notice } from '../../parts/notice.tsx'
import { t } from '../../text/language.ts'
import { type Move, MovesDone, MovesPreview } from '../groups/moves.tsx'

export function SkipButton({
  group,
  place,
}: {
  readonly group: string
  readonly place: MessagePlace
}): ReactNode {
  return (
    <ChangeButton look="row" isWide label={t('Skip')} title={t('Let {group} skip this message', { group })}>
      <ChangeForm<Move>
        verb="message skip"
        input={{ group, ...place }}
        action={t('Skip')}
        preview={(job) => <MovesPreview job={job} />}
        result={(job) => <MovesDone job={job} names={{ group, topic: place.topic }} />}
      >
        <Notice tone="plain">
          {t(
            'The group continues after this message. It may get later ones again that it has handled already.',
          )}
        </Notice>
      </ChangeForm>
    </ChangeButton>
  )
}

export function ResendButton({ place }: { readonly place: MessagePlace }): ReactNode {
  return (
    <ChangeButton label={t('Send again')}>
      <ChangeForm
        verb="message resend"
        input={{ ...place }}
        action={t('Send again')}
        preview={() => (
          <Notice tone="warning">
            {t(
              'This adds a copy to the end of queue {queue}, and each group of {topic} gets it. In a compacted topic, it replaces the newest value of its key.',
              { queue: String(place.queue), topic: place.topic },
            )}
          </Notice>
        )}
      />
    </ChangeButton>
  )
}
