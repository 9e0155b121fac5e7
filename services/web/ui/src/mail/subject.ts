export type Purpose = "reply" | "forward" | "new";

const prefixes = (words: string): RegExp =>
  new RegExp(`^\\s*(?:\\[[^\\]]*\\]\\s*)*(?:${words.replaceAll(" ", "|")})\\s*(?:\\[\\d+\\])?[:：]`, "iu");
// "VS" is in neither list: it marks a reply in Finnish and a forward in Norwegian.
const REPLY = prefixes("re r rif aw sv antw odp res ynt atb vá απ σχετ отв ответ 回复 回覆 答复 返信 회신 답장 رد השב");
const FORWARD = prefixes("fwd? i wg tr rv enc doorst vb vl pd fs ilt İlt πρθ пересл 转发 轉寄 転送 전달");

/** What a message is, by the first prefix of its subject. */
export function purposeOf(subject: string | null): Purpose {
  return REPLY.test(subject ?? "") ? "reply" : FORWARD.test(subject ?? "") ? "forward" : "new";
}
