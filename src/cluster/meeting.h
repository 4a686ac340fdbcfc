// How new nodes that begin one cluster together (--initial-cluster) come to know each other.
//
// Each asks every other until all have answered, and only then takes part: from then on each knows
// the store of each. Who loses its disk comes back with another store and is refused by all; nobody
// who was ever heard of can vote as if it remembered.
//
// Call on wire::kMeetingTopic: the request is empty; the answer is format (1, varint), number
// (varint), store (8 bytes), flags (varint; 1: it takes part already), name (length-prefixed), and
// the newest level that the program understands (varint; missing: the first). A node that has met
// all others adds whom it met (length-prefixed, as encode_founding()) and the level at which the
// cluster begins (varint): a founder that was interrupted learns from it about one whose disk was
// lost meanwhile, and who will never answer under that name again. More is skipped.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "async/task.h"
#include "base/id.h"
#include "base/level.h"
#include "base/status.h"
#include "env/env.h"
#include "rpc/streamless_service.h"
#include "wire/topics.h"

namespace kvstore::cluster {

using wire::kMeetingTopic;

struct Founder {
    NodeId number{};  // by its place among the names in order
    std::string name;
    env::Address address;
    std::uint64_t store = 0;
    Level level = kFirstLevel;  // that its program understands
};

// Numbers them, in the order of their names.
void number_founders(std::vector<Founder>& founders);
// The same for every node that was given the same list, in whatever order.
[[nodiscard]] std::uint64_t cluster_id_for(const std::vector<Founder>& founders);

// "number:store:name=host:port,..." for the file of the data directory, and back. Errors:
// kCorruption.
[[nodiscard]] std::string encode_founding(const std::vector<Founder>& founders);
Result<std::vector<Founder>> decode_founding(std::string_view text);

// Who answers on the meeting's topic.
//
// Lifetime  Outlives the transport that it is a service of.
class MeetingService final : public rpc::StreamlessService {
public:
    explicit MeetingService(Founder self)
        : StreamlessService("cluster bootstrap accepts no streams"), self_(std::move(self)) {}

    // From now on the answer says that this node takes part.
    void set_taking_part() { is_taking_part_ = true; }
    // From now on the answer says whom this node has met: all founders.
    void set_met(const std::vector<Founder>& founders, Level level);

    void on_call(NodeId from, rpc::Received request, rpc::Responder responder) override;

private:
    Founder self_;
    bool is_taking_part_ = false;
    std::string met_;  // encoded; empty: not all yet
    Level level_ = kFirstLevel;
};

// The number of the data directory of the node at `address`. Errors: of the call.
async::Task<Result<std::uint64_t>> ask_for_store(rpc::Transport* stranger,
                                                 env::Address address,
                                                 async::Deadline deadline);

// Asks the others until all have answered, or one tells of those that have not. `transport` speaks
// as this founder; `stranger` as a node of no cluster, to which those answer as well that belong to
// another cluster than the list makes.
// Errors: kConflict: this node has to join as a new one: another knows its name with another data
//         directory, or runs in a cluster that was begun with another list. kInvalidArgument: at an
//         address answers another node than the list says.
async::Task<Result<std::vector<Founder>>> meet(env::Env* env,
                                               rpc::Transport* transport,
                                               rpc::Transport* stranger,
                                               std::vector<Founder> founders,
                                               NodeId self);

}  // namespace kvstore::cluster
