# Settings with two names: the documented name, and the key that every release reads.
access.message_memory: letter_memory
auth.throttle.timeout: patience
ingress.message_memory: letter_memory
ingress.message_timeout: letter_timeout
ingress.max_message_line: max_letter_line
ingress.rates.network_messages: network_letters
ingress.rates.user_messages: user_letters
queue.active_messages: active_letters
queue.returned_message: returned_letter
queue.settle_messages: settle_letters
queue.waiting_messages: waiting_letters
queue.remote.connection_messages: connection_letters
store.forward_timeout: forward_patience
store.upload_timeout: upload_patience
store.placement.move_timeout: move_patience
