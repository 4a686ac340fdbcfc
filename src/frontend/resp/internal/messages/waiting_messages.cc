#include "frontend/resp/internal/messages/waiting_messages.h"

#include <deque>
#include <memory>
#include <utility>

#include "base/assert.h"
#include "frontend/resp/internal/hub.h"
#include "frontend/resp/internal/slot.h"

namespace kvstore::resp {

// Consecutive messages, which it sends when the writes and messages before them have let go of it.
class AbandonedMessages {
public:
    explicit AbandonedMessages(Hub& hub) : hub_(hub) {}
    AbandonedMessages(const AbandonedMessages&) = delete;
    AbandonedMessages& operator=(const AbandonedMessages&) = delete;
    ~AbandonedMessages() {
        for (const auto& [spec, arguments] : requests_) {
            hub_.publisher().publish_or_drop(message_of_request(*spec, arguments.views()));
        }
    }

    void add(const Slot& slot) {
        requests_.emplace_back(slot.spec, OwnedArguments()).second.assign(slot.arguments.views());
    }
    [[nodiscard]] bool empty() const { return requests_.empty(); }

    std::shared_ptr<AbandonedMessages> next;

private:
    Hub& hub_;
    std::deque<std::pair<const CommandSpec*, OwnedArguments>> requests_;
};

Message message_of_request(const CommandSpec& spec, Arguments arguments) {
    return {
        .is_sharded = spec.name == kShardPublish, .channel = arguments[1], .text = arguments[2]};
}

void publish_from(Hub& hub, Slot& slot, Arguments arguments) {
    slot.state = Slot::State::kRunning;
    const Message message = message_of_request(*slot.spec, arguments);
    if (const Status sendable = hub.publisher().check(message); !sendable.ok()) {
        slot.answer.reply.status(sendable);
        slot.finish();
        return;
    }
    hub.publisher().publish(message, [&slot](std::size_t receivers) {
        slot.answer.reply.integer(static_cast<std::int64_t>(receivers));
        slot.finish();
    });
}

void WaitingMessages::add(Slot& first, Slot& slot) {
    KVSTORE_ASSERT(slot.state == Slot::State::kMessage);
    next_ = empty() ? &first : next_;
    bytes_ += slot.arguments.byte_count();
}

void WaitingMessages::send_due(Hub& hub) {
    while (!empty() && (next_->state == Slot::State::kDone || next_->is_publish())) {
        if (Slot& slot = *std::exchange(next_, next_->next); slot.state == Slot::State::kMessage) {
            bytes_ -= slot.arguments.byte_count();
            publish_from(hub, slot, slot.arguments.views());
        }
    }
}

void WaitingMessages::abandon(Hub& hub) {
    if (std::exchange(bytes_, 0) == 0) {
        return;
    }
    auto messages = std::make_shared<AbandonedMessages>(hub);
    for (Slot* slot = next_; slot != nullptr; slot = slot->next) {
        if (slot->state == Slot::State::kMessage) {
            messages->add(*slot);
        } else if (slot->state == Slot::State::kPending) {
            if (!messages->empty()) {
                messages->next = std::make_shared<AbandonedMessages>(hub);
                messages = std::shared_ptr(messages->next);
            }
            slot->abandoned_messages = messages;
        }
    }
}

}  // namespace kvstore::resp
