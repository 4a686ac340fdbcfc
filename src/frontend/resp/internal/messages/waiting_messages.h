// The PUBLISH commands of a connection that wait for earlier commands. Later commands do not wait.
#pragma once

#include <cstddef>
#include <string_view>

#include "frontend/resp/command.h"
#include "frontend/resp/command_names.h"
#include "frontend/resp/internal/messages/message_codec.h"

namespace kvstore::resp {

inline constexpr std::string_view kShardPublish = "spublish";

// Of PUBLISH or SPUBLISH. It views the arguments.
[[nodiscard]] Message message_of_request(const CommandSpec& spec, Arguments arguments);

// Finishes the slot with the number of receivers, or at once with an error.
void publish_from(Hub& hub, Slot& slot, Arguments arguments);

// Lifetime    Owned by a pipeline, whose slots of state kMessage it sends.
// Runs on     One core.
// Invariants  a message is sent after the earlier messages, and when all other earlier commands
//             have their replies
class WaitingMessages {
public:
    // A connection with more waits, since they all reach the publisher at once.
    static constexpr std::size_t kBytesMax = 128U << 10U;

    [[nodiscard]] bool empty() const { return bytes_ == 0; }
    [[nodiscard]] bool has_room(std::size_t bytes) const { return bytes_ + bytes <= kBytesMax; }
    // `first` is the pipeline's first slot. Requires: `slot` has its arguments.
    void add(Slot& first, Slot& slot);
    // To be called before a slot leaves the pipeline.
    void send_due(Hub& hub);
    // The connection has closed, and later writes may be applied. So the messages are still sent,
    // each after the writes before it.
    void abandon(Hub& hub);

private:
    Slot* next_ = nullptr;  // no slot before it holds up a message; valid unless empty()
    std::size_t bytes_ = 0;
};

}  // namespace kvstore::resp
