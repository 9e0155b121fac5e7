// What an event's dialog and an invitation's card have in common.
import {
  Check,
  CircleHelp,
  Clock,
  type LucideIcon,
  MapPin,
  Paperclip,
  Repeat,
  Text,
  Users,
  Video,
  X,
} from "lucide-preact";
import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";
import { withoutOverrides } from "../mail/text";
import { TONES as DELIVERY_TONES } from "../sent/Delivery";
import { t as sent } from "../sent/messages";
import { Button } from "../shared/Button";
import { Badge, type Tone } from "../shared/Status";
import type { Answer, Attendee, Details, Participation, Person } from "./api";
import { Description, Files, linked } from "./Description";
import { describeRule, hours, when } from "./format";
import { webLink } from "./markup";
import { t } from "./messages";
import { userZone } from "./time";
import "./event.css";

const TONES: Partial<Record<Participation, Tone>> = { accepted: "success", tentative: "warning", declined: "danger" };
const FIRST_ATTENDEES = 6;

export function Fact({
  icon: Icon,
  label,
  children,
}: {
  icon: LucideIcon;
  label: string;
  children: ComponentChildren;
}): JSX.Element {
  return (
    <div class="event-fact">
      <Icon size={16} role="img" aria-label={label} />
      <div>{children}</div>
    </div>
  );
}

/** The address is always shown, since the sender chooses the name. */
function Name({ name, email }: Person): JSX.Element {
  const isNamed = name !== "" && name !== email;
  return (
    <span>
      {isNamed && <bdi>{withoutOverrides(name)}</bdi>}{" "}
      <bdi class={isNamed ? "muted" : undefined}>{withoutOverrides(email)}</bdi>
    </span>
  );
}

function AttendeeRow(attendee: Attendee): JSX.Element {
  const { participation, delivery, isOptional } = attendee;
  const hasAnswered = participation !== "needs-action";
  const hasProblem = delivery?.state === "failed" || delivery?.state === "deferred";
  return (
    <li>
      <Name {...attendee} />
      {isOptional && <small class="muted">{t.optional}</small>}
      {hasAnswered && <Badge tone={TONES[participation]}>{t.participation[participation]}</Badge>}
      {delivery && (hasProblem || !hasAnswered) && (
        <small class={`event-delivery tone-${DELIVERY_TONES[delivery.state] ?? "info"}`}>
          {t.kinds.request}: {sent.states[delivery.state]}
        </small>
      )}
      {hasProblem && delivery.smtpReply && <samp>{delivery.smtpReply}</samp>}
    </li>
  );
}

function People({ organizer, attendees }: Details): JSX.Element {
  const [limit, setLimit] = useState(FIRST_ATTENDEES);
  return (
    <Fact icon={Users} label={t.attendees}>
      <ul class="event-people">
        {organizer && (
          <li>
            <Name {...organizer} />
            <small class="muted">{t.organizer}</small>
          </li>
        )}
        {attendees.slice(0, limit).map((attendee) => (
          <AttendeeRow key={attendee.email} {...attendee} />
        ))}
      </ul>
      {attendees.length > limit && (
        <Button variant="quiet" onClick={() => setLimit(attendees.length)}>
          {t.more(attendees.length - limit)}
        </Button>
      )}
    </Fact>
  );
}

export function Facts({ event, hasLinks = true }: { event: Details; hasLinks?: boolean }): JSX.Element {
  const { shown, start, isAllDay, timeZone, rule, location, description, attachments } = event;
  const link = hasLinks && (webLink(event.meetingUrl) ?? webLink(location));
  const zones = timeZone && start !== shown.start ? `${userZone()} · ${hours(event)} ${timeZone}` : userZone();
  return (
    <>
      <Fact icon={Clock} label={t.when}>
        <p>{when(shown, isAllDay)}</p>
        {!isAllDay && <small class="muted">{zones.replaceAll("_", " ")}</small>}
      </Fact>
      {rule && (
        <Fact icon={Repeat} label={t.repeat}>
          {describeRule(rule, start)}
        </Fact>
      )}
      {location && (
        <Fact icon={MapPin} label={t.location}>
          <bdi>{linked(location, hasLinks)}</bdi>
        </Fact>
      )}
      {link && (
        <Fact icon={Video} label={t.online}>
          <a href={link.href} target="_blank" rel="noopener noreferrer">
            {t.join}
          </a>{" "}
          <span class="muted">{link.host}</span>
        </Fact>
      )}
      {event.attendees.length > 0 && <People {...event} />}
      {description.trim() && (
        <Fact icon={Text} label={t.description}>
          <Description text={description} hasLinks={hasLinks} />
        </Fact>
      )}
      {Boolean(attachments?.length) && (
        <Fact icon={Paperclip} label={t.attachments}>
          <Files files={attachments} hasLinks={hasLinks} />
        </Fact>
      )}
    </>
  );
}

const ANSWERS = [
  ["accepted", Check],
  ["tentative", CircleHelp],
  ["declined", X],
] as const;

export function Answers({
  given,
  onAnswer,
}: {
  given: Participation;
  onAnswer: (answer: Answer) => void;
}): JSX.Element {
  return (
    <fieldset class="toggles" aria-label={t.answer}>
      {ANSWERS.map(([answer, icon]) => (
        <Button key={answer} icon={icon} aria-pressed={answer === given} onClick={() => onAnswer(answer)}>
          {t.answers[answer]}
        </Button>
      ))}
    </fieldset>
  );
}
