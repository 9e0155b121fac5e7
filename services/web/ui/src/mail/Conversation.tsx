import {
  ArrowLeft,
  ChevronsDownUp,
  ChevronsUpDown,
  Forward,
  Mails,
  MailX,
  Printer,
  Reply,
  ReplyAll,
} from "lucide-preact";
import type { JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { compose } from "../compose";
import { inline, ReplySlot } from "../compose/ReplySlot";
import { printConversation } from "../print";
import { Button, IconButton } from "../shared/Button";
import { common } from "../shared/messages";
import { toastError } from "../shared/overlays";
import { Empty, Spinner } from "../shared/Status";
import { ActionButtons } from "./ActionButtons";
import { markOpened, openTarget } from "./actions";
import { isDraft } from "./emails";
import { Message } from "./Message";
import { t } from "./messages";
import { MAX_EXPANDED, type OpenThread } from "./thread";
import { closeConversation, isSplit, isVisible } from "./view";

/** A shorter run of collapsed messages is not hidden. */
const MIN_HIDDEN = 3;

export function Conversation({ thread }: { thread: OpenThread }): JSX.Element {
  const [showsAll, setShowsAll] = useState(false);
  const [listed, setListed] = useState<string[]>([]);
  const scroller = useRef<HTMLDivElement>(null);
  const [emails, expanded, latest] = [thread.messages.value, thread.expanded.value, thread.latest.value];
  const target = openTarget();

  useLayoutEffect(() => {
    // A tab in the background has not shown the message to the user.
    if (isVisible.value) markOpened(thread).catch(toastError);
    void thread.confirmCopies();
  }, [emails, isVisible.value]);
  useLayoutEffect(() => {
    // Beside the list, a click or the cursor keeps the focus there.
    const isInList = isSplit.value && document.activeElement?.closest(".rows");
    if (!isInList) scroller.current?.focus();
  }, [Boolean(target)]);

  // The saved versions of the reply would repeat it.
  const replyId = inline.value?.draft.messageId;
  const all = (emails ?? []).filter((email) => !(replyId && isDraft(email) && email.messageId?.[0] === replyId));
  // Between the first message and the one before the first expanded message.
  const firstExpanded = all.findIndex(({ id }, at) => at > 0 && expanded.has(id));
  const hidden = showsAll ? 0 : (firstExpanded < 0 ? all.length : firstExpanded) - 2;
  const shown = hidden >= MIN_HIDDEN ? all.toSpliced(1, hidden) : all;
  const omitted = thread.omitted.value;
  const earlier = all.length - shown.length + omitted;
  const areExpanded = all.slice(-MAX_EXPANDED).every(({ id }) => expanded.has(id));
  const toggleAll = {
    label: areExpanded ? t.collapseAll : t.expandAll,
    icon: areExpanded ? ChevronsDownUp : ChevronsUpDown,
    run: () => thread.expand(areExpanded ? all : all.slice(-MAX_EXPANDED), !areExpanded),
  };
  const Heading = isSplit.value ? "h2" : "h1";

  return (
    <section class="conversation" aria-labelledby={target && "conversation-title"}>
      <div class="toolbar row">
        <IconButton icon={ArrowLeft} label={t.back} onClick={closeConversation} />
        {target && (
          <ActionButtons
            target={target}
            more={[{ label: t.print, icon: Printer, run: () => printConversation().catch(toastError) }]}
          />
        )}
        {all.length > 1 && (
          <IconButton class="expand-all" icon={toggleAll.icon} label={toggleAll.label} onClick={toggleAll.run} />
        )}
      </div>
      {emails?.length === 0 && <Empty icon={MailX}>{t.gone}</Empty>}
      {!emails && !thread.error.value && <Spinner />}
      {!emails && thread.error.value && (
        <Empty>
          <p role="alert">{thread.error.value}</p>
          <Button onClick={() => thread.refresh()}>{common.retry}</Button>
        </Empty>
      )}
      {target && (
        <div ref={scroller} class="thread" tabIndex={-1}>
          <Heading id="conversation-title" dir="auto">
            {all[0]?.subject?.trim() || t.noSubject}
          </Heading>
          {shown.flatMap((email, at) => [
            at === Math.min(1, shown.length - 1) && earlier > 0 && (
              <button
                key="earlier"
                type="button"
                class="earlier"
                onClick={() => {
                  setShowsAll(true);
                  if (omitted > 0) thread.loadMore().catch(toastError);
                  scroller.current?.focus();
                }}
              >
                {t.earlier(earlier)}
              </button>
            ),
            <Message
              key={email.id}
              email={email}
              isExpanded={expanded.has(email.id)}
              onList={() => setListed((ids) => [...ids, email.id])}
              onToggle={() => {
                setShowsAll(shown === all);
                thread.expand([email], !expanded.has(email.id));
              }}
            />,
            <ReplySlot key={`reply ${email.id}`} emailId={email.id} />,
          ])}
          {latest && inline.value?.emailId !== latest.id && (
            <div class="answers">
              <Button icon={Reply} onClick={() => compose({ kind: "reply", emailId: latest.id })}>
                {t.reply}
              </Button>
              <Button icon={ReplyAll} onClick={() => compose({ kind: "replyAll", emailId: latest.id })}>
                {t.replyAll}
              </Button>
              {listed.includes(latest.id) && (
                <Button icon={Mails} onClick={() => compose({ kind: "replyList", emailId: latest.id })}>
                  {t.replyList}
                </Button>
              )}
              <Button icon={Forward} onClick={() => compose({ kind: "forward", emailId: latest.id })}>
                {t.forward}
              </Button>
            </div>
          )}
        </div>
      )}
    </section>
  );
}
