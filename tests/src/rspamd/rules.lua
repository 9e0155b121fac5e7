-- Scores a message as its X-Test-Score field says, and logs what the MTA passed along with it.
local logger = require "rspamd_logger"

rspamd_config:register_symbol({
  name = "TEST_SCORE",
  score = 1.0,
  callback = function(task)
    local recipients = {}
    for _, recipient in ipairs(task:get_recipients("smtp") or {}) do
      table.insert(recipients, recipient.addr)
    end
    local sender = (task:get_from("smtp") or {})[1] or {}
    logger.infox(task, "seen host=%s ip=%s helo=%s from=%s to=%s user=%s size=%s;",
      task:get_hostname() or "", tostring(task:get_from_ip()), task:get_helo() or "", sender.addr or "",
      table.concat(recipients, ","), task:get_user() or "", task:get_size())
    if task:get_header("X-Test-Defer") then
      task:set_pre_result("soft reject", "Rate limit exceeded")
    end
    local score = tonumber(task:get_header("X-Test-Score") or "")
    if score then
      return true, score
    end
  end,
})
