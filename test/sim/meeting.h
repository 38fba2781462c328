// Meetings: two groups of BEAMs without settings have each had a life, and are then connected.
//
//   foreign   A node of a cluster that an operator has founded answers only from that one's data.
//   spread    No node joins the ring of another application, or takes that for a rival.
//   waits     A node answers nothing while it is empty, a copy, or in the middle of a restore.
//   stays     A cluster with data does not go over to an empty one.
//   serves    In the end, each node that has a cluster answers, and no data is lost.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace supervisorring::sim {

struct MeetingGroup {
  enum class Past : std::uint8_t {
    empty,         // in production
    unused,        // It has founded itself in development, and has saved nothing.
    self_founded,  // It has done so, and has data.
    bootstrapped,
    restored,
    // It has copies of the other group's directories if that is older, bootstrapped and as large.
    // Otherwise the originals have stopped.
    copied,
    other_application,
  };
  Past past;
  int size;
};

struct Meeting {
  MeetingGroup older, younger;
};

// The text is like "bootstrapped:1,copied:3".
std::string to_text(const Meeting&);
// Returns each pair of groups of one to three nodes.
std::vector<Meeting> all_meetings();
// The failure begins with the name of the rule that was broken.
std::optional<std::string> judge_meeting(const Meeting&);
// Judges those whose text has `part` in it, and prints their failures and their number.
bool search_meetings(const std::string& part, std::size_t jobs);

}  // namespace supervisorring::sim
