// Local topics have `remote.storage.enable=false`, and are never uploaded (src/tiering/README.md#local-topics).
import { LOCAL_TOPICS } from '../../../base/release.ts'
import { LOCAL_MARK, REMOTE_STORAGE } from '../../../protocol/model/remote-storage.ts'
import type { MessageStore } from '../../../store/message-store.ts'

type Settings = ReadonlyMap<string, string>
type Store = Pick<MessageStore, 'features' | 'isTiered'>

/** Whether `remote.storage.enable=false` was set before feature level 12, so that the topic is still uploaded. */
export function hasIgnoredLocalSetting(configs: Settings): boolean {
  return disablesRemoteStorage(configs) && !configs.has(LOCAL_MARK)
}

/** The settings for tools. An ineffective `remote.storage.enable=false` is hidden, so no tool writes it back. */
export function shownSettings({ features, isTiered }: Store, configs: Settings): Settings {
  const hidden =
    isTiered && features.allows(LOCAL_TOPICS) && hasIgnoredLocalSetting(configs) ? REMOTE_STORAGE : LOCAL_MARK
  return configs.has(hidden) ? new Map([...configs].filter(([name]) => name !== hidden)) : configs
}

/**
 * Returns a topic's settings to store, with the local-topic marker (never uploaded) set or removed.
 * @param seen the settings that the client read before it made `next`
 * @param named the settings that the user has set explicitly
 */
export function withLocalMark(
  { features }: Store,
  next: Settings,
  { before, named, seen }: { before: Settings; seen: Settings; named?: readonly string[] | undefined },
): Settings {
  const isSet =
    features.allows(LOCAL_TOPICS) && (named?.includes(REMOTE_STORAGE) || !disablesRemoteStorage(seen))
  const marked = new Map(next)
  if (disablesRemoteStorage(next) && (isSet || before.has(LOCAL_MARK))) marked.set(LOCAL_MARK, 'true')
  else marked.delete(LOCAL_MARK)
  return marked
}

function disablesRemoteStorage(configs: Settings): boolean {
  return configs.get(REMOTE_STORAGE)?.toLowerCase() === 'false'
}
